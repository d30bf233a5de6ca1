fairlead_library(fairlead_ctl_snapshot
  COLD_SOURCES data_dir.cc local.cc snapshot_file.cc survivor.cc v2_backup.cc
  DEPS fairlead_ctl_client fairlead_import fairlead_storage fairlead_bolt fairlead_mvcc fairlead_io)
fairlead_reuse_headers(fairlead_ctl_snapshot fairlead_proto_grpc)
