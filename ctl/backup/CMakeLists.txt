fairlead_library(fairlead_backup
  COLD_SOURCES store/aws_config.cc store/aws_credentials.cc store/aws_protocol.cc store/aws_signature.cc store/checksum.cc
    store/file_store.cc store/location.cc store/s3_error.cc store/s3_store.cc
    format/backups.cc format/cipher.cc format/compress.cc format/manifest.cc format/selection.cc format/unpack.cc
  COLD_SOURCES history/conflicts.cc history/endings.cc history/following.cc history/inventory.cc history/latest.cc
    history/messages.cc history/points.cc history/retention.cc history/stages.cc
  COLD_SOURCES format/block.cc format/catalog.cc format/replay.cc
    contents/contents.cc contents/pruning.cc contents/recovery.cc
    archiver/archived_cluster.cc archiver/archiver.cc archiver/follower.cc archiver/generation_policy.cc
    archiver/maintenance.cc archiver/merging.cc archiver/other_archiver.cc archiver/recorder.cc archiver/reporter.cc
    archiver/session.cc archiver/uploader.cc
  DEPS fairlead_base fairlead_timeline fairlead_backup_key fairlead_ctl_stream fairlead_http OpenSSL::Crypto ZLIB::ZLIB
    Deps::zstd nlohmann_json::nlohmann_json Deps::pugixml)
fairlead_library(fairlead_ctl_backup_commands
  COLD_SOURCES commands/archive.cc commands/commands.cc commands/delete.cc commands/list.cc commands/point.cc
    commands/prune.cc commands/restore.cc commands/restore_result.cc commands/save.cc commands/source.cc commands/verify.cc
  DEPS fairlead_backup fairlead_ctl_snapshot fairlead_ctl_stream_sources fairlead_net)
fairlead_reuse_headers(fairlead_ctl_backup_commands fairlead_proto_grpc)
fairlead_test(backup_test
  SOURCES store/aws_credentials_test.cc store/s3_store_test.cc store/write_back_test.cc
    format/backups_test.cc format/codec_test.cc
  SOURCES history/history_test.cc archiver/archive_test.cc
  DEPS fairlead_backup)
