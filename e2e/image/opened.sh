#!/usr/bin/env bash
# opened.sh: prints the path of libcurl. The programs load it at run time (base/http/curl.cc), so ldd does not list it.
set -euo pipefail
PATH=$PATH:/sbin:/usr/sbin
ldconfig -p | awk '$1 == "libcurl.so.4" && /x86-64/ && !found {found = $NF} END {if (found) print found; else exit 1}' ||
  { echo "opened.sh: there is no libcurl.so.4: apt-get install libcurl4" >&2 && exit 1; }
