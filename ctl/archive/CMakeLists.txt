fairlead_library(fairlead_archive
  COLD_SOURCES archiver.cc block.cc catalog.cc follower.cc maintenance.cc recorder.cc replay.cc uploader.cc
  DEPS fairlead_backup fairlead_replicator fairlead_state fairlead_mvcc)
fairlead_test(archive_test SOURCES archive_test.cc DEPS fairlead_archive)
