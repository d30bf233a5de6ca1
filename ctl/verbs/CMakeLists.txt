fairlead_library(fairlead_ctl_verbs
  COLD_SOURCES auth.cc check.cc completion.cc endpoint.cc kv.cc lease.cc lock.cc member.cc mirror.cc process_group.cc rollback.cc rollback_quotas.cc
    txn.cc watch.cc
  DEPS fairlead_ctl_client fairlead_ctl_backup_commands)
fairlead_reuse_headers(fairlead_ctl_verbs fairlead_proto_grpc)
