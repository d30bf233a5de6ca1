#!/usr/bin/env bash
# publish.sh APP NAME=VALUE...: changes an application's settings atomically. NAME without a value deletes a setting.
#
# One transaction is one revision, and a watcher gets the events of a revision together.
# The usual mistake is a put for each setting: subscribers then run with the new host and the old port for a moment,
# or for ever if the publisher dies between the two. After an error the outcome is unknown; just publish again.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: publish.sh APP NAME=VALUE..." >&2; exit 2; }
prefix=/config/$1/
shift

quoted() { jq -n --arg text "$1" '$text'; }

# txn reads comparisons (none), success requests and failure requests (none). An empty line ends each list.
{
  echo
  for setting in "$@"; do
    case $setting in
      *=*) echo "put $(quoted "$prefix${setting%%=*}") -- $(quoted "${setting#*=}")" ;;
      *) echo "del $(quoted "$prefix$setting")" ;;
    esac
  done
  printf '\n\n'
} | fairleadctl --endpoints "${ENDPOINT:-localhost:2379}" txn -w json | jq -r '"published revision \(.header.revision)"'
