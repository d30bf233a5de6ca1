fairlead_binary(fairleadctl COLD_SOURCES main.cc DEPS fairlead_ctl_verbs fairlead_ctl_doctor fairlead_ctl_replication fairlead_ctl_v2 build_info)
fairlead_reuse_headers(fairleadctl fairlead_proto_grpc)
# The folders share one test program, because each program parses and links gRPC again.
fairlead_test(ctl_test
  SOURCES cli/command_test.cc cli/go_format_test.cc cli/input_test.cc cli/progress_test.cc cli/suggest_test.cc
    client/address_test.cc client/changes_test.cc client/client_test.cc client/outage_test.cc doctor/top_test.cc
    doctor/etcd_settings_test.cc
  DEPS fairlead_ctl_verbs fairlead_ctl_doctor)
