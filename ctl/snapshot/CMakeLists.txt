fairlead_library(fairlead_ctl_snapshot
  COLD_SOURCES backup_delete.cc backup_save.cc backup_source.cc backup_verbs.cc data_dir.cc local.cc restore.cc restore_result.cc
    archives.cc snapshot_file.cc survivor.cc v2_backup.cc
  DEPS fairlead_ctl_client fairlead_archive fairlead_backup fairlead_import fairlead_storage fairlead_bolt fairlead_mvcc fairlead_io)
fairlead_reuse_headers(fairlead_ctl_snapshot fairlead_proto_grpc)
