fairlead_library(fairlead_proxy_common
  SOURCES endpoint_sync.cc forward.cc range_cache.cc upstream.cc
  DEPS fairlead_base fairlead_net fairlead_io fairlead_proto)
