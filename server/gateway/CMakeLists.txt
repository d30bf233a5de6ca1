fairlead_library(fairlead_gateway SOURCES gateway.cc gateway_socket.cc json_body.cc proto_json.cc watch_lines.cc DEPS fairlead_base fairlead_proto fairlead_net)
fairlead_test(gateway_test SOURCES json_body_test.cc proto_json_test.cc watch_lines_test.cc DEPS fairlead_gateway)
fairlead_fuzz(json SOURCES json_fuzz.cc DEPS fairlead_gateway)
