fairlead_library(fairlead_proxy_tcp
  SOURCES endpoint_pick.cc tcp_proxy.cc
  DEPS fairlead_base fairlead_io)
