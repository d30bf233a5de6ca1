fairlead_library(fairlead_telemetry
  SOURCES client_rates.cc hot_keys.cc metrics_net.cc metrics_memory.cc metrics_page.cc request_log.cc request_text.cc span_exporter.cc tracer.cc
  DEPS fairlead_base fairlead_proto fairlead_net fairlead_node)
fairlead_reuse_headers(fairlead_telemetry fairlead_node)
fairlead_test(telemetry_test SOURCES hot_keys_test.cc tracer_test.cc DEPS fairlead_telemetry)
