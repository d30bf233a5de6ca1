fairlead_library(fairlead_ctl_v2
  COLD_SOURCES auth.cc cluster.cc documents.cc dump.cc grammar.cc import.cc keys.cc members.cc nodes.cc program.cc request.cc
    settings.cc terminal.cc
  DEPS fairlead_ctl_verbs fairlead_http fairlead_base nlohmann_json::nlohmann_json)
fairlead_reuse_headers(fairlead_ctl_v2 fairlead_proto_grpc)
fairlead_test(ctl_v2_test SOURCES dump_test.cc grammar_test.cc DEPS fairlead_ctl_v2)
