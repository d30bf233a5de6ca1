fairlead_library(fairlead_backup
  COLD_SOURCES store/aws_config.cc store/aws_credentials.cc store/aws_protocol.cc store/aws_signature.cc store/checksum.cc
    store/file_store.cc store/location.cc store/s3_error.cc store/s3_store.cc
    format/backups.cc format/cipher.cc format/compress.cc format/manifest.cc format/selection.cc format/unpack.cc
  COLD_SOURCES format/block.cc format/catalog.cc format/replay.cc
    history/history.cc history/inventory.cc history/retention.cc history/stages.cc
    contents/contents.cc contents/recovery.cc
    archiver/archiver.cc archiver/follower.cc archiver/maintenance.cc archiver/recorder.cc archiver/uploader.cc
  DEPS fairlead_base fairlead_backup_key fairlead_ctl_stream fairlead_http OpenSSL::Crypto ZLIB::ZLIB Deps::zstd
    nlohmann_json::nlohmann_json Deps::pugixml)
fairlead_library(fairlead_ctl_backup_commands
  COLD_SOURCES commands/archive.cc commands/archives.cc commands/commands.cc commands/delete.cc commands/restore.cc
    commands/restore_result.cc commands/save.cc commands/source.cc
  DEPS fairlead_backup fairlead_ctl_snapshot fairlead_ctl_stream_sources fairlead_net)
fairlead_reuse_headers(fairlead_ctl_backup_commands fairlead_proto_grpc)
fairlead_test(backup_test
  SOURCES store/aws_credentials_test.cc store/s3_store_test.cc store/write_back_test.cc
    format/backups_test.cc format/codec_test.cc
  SOURCES history/history_test.cc archiver/archive_test.cc
  DEPS fairlead_backup)
