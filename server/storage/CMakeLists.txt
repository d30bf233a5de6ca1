fairlead_library(fairlead_storage
  SOURCES ballast.cc block_codec.cc clean_job.cc clean_plan.cc cleaner.cc damage.cc dead_list.cc hash_kv.cc log.cc log_format.cc log_move.cc log_recovery.cc manifest.cc offline.cc overlay.cc pin_reader.cc
          directory_builder.cc missing_files.cc scrubber.cc segment_format.cc segment_reader.cc
          segment_writer.cc store.cc store_checkpoint.cc store_load.cc store_snapshot.cc
  DEPS fairlead_io fairlead_raft fairlead_mvcc fairlead_base OpenSSL::Crypto Deps::zstd)
fairlead_test(storage_test
  SOURCES compression_test.cc directory_builder_test.cc real_disk_test.cc overlay_test.cc
  SOURCES log_test.cc log_limits_test.cc
  DEPS fairlead_storage)
fairlead_long_test(storage_store_test SOURCES store_snapshot_test.cc store_test.cc cleaner_test.cc dead_list_test.cc DEPS fairlead_storage)
fairlead_fuzz(records SOURCES records_fuzz.cc DEPS fairlead_storage)
