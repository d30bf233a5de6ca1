fairlead_library(fairlead_proxy_leasing
  SOURCES leasing.cc leasing_protocol.cc leasing_session.cc leasing_writes.cc owned_keys.cc
  DEPS fairlead_proxy_common)
