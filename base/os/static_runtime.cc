// Makes the fully static programs independent of the distribution that runs them. Only cmake/Static.cmake links it.
#include <nss.h>

#include "base/os/ca_bundle.h"

namespace {

// For other services in nsswitch.conf, glibc would load the host's modules, which crash a different version of it.
[[gnu::constructor]] void use_built_in_name_services() {
  __nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"services", "passwd", "group"}) __nss_configure_lookup(database, "files");
}

}  // namespace

// The linker redirects OpenSSL's calls here.
const char* default_cert_file() asm("__wrap_X509_get_default_cert_file");
const char* default_cert_file() { return fairlead::os::ca_bundle(); }
