fairlead_library(fairlead_gateway SOURCES gateway.cc gateway_socket.cc proto_json.cc watch_lines.cc DEPS fairlead_base fairlead_proto fairlead_net)
fairlead_test(gateway_test SOURCES proto_json_test.cc watch_lines_test.cc DEPS fairlead_gateway)
fairlead_fuzz(json SOURCES json_fuzz.cc DEPS fairlead_gateway)
