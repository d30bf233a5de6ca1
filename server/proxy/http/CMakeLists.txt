fairlead_library(fairlead_proxy_http
  SOURCES http_forward.cc member_metrics.cc websocket_relay.cc
  DEPS fairlead_proxy_common)
