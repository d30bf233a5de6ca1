fairlead_library(fairlead_replicator
  COLD_SOURCES stream/cluster.cc stream/source.cc standby/promotion.cc standby/replicator.cc standby/switchover.cc standby/target.cc
  DEPS fairlead_base fairlead_proto fairlead_state fairlead_mvcc)
fairlead_library(fairlead_archive
  COLD_SOURCES archive/archiver.cc archive/block.cc archive/catalog.cc archive/follower.cc archive/recorder.cc archive/replay.cc
    archive/uploader.cc archive/contents.cc archive/history.cc archive/inventory.cc archive/retention.cc archive/stages.cc
    archive/maintenance.cc archive/recovery.cc
  DEPS fairlead_backup fairlead_replicator fairlead_state fairlead_mvcc)
fairlead_library(fairlead_ctl_replication
  COLD_SOURCES sources/any_source.cc sources/connection.cc sources/etcd_source.cc sources/etcd_stream.cc sources/etcd_watch.cc
    sources/spool.cc sources/stop_monitor.cc archive_verb.cc verbs.cc
  DEPS fairlead_archive fairlead_ctl_snapshot fairlead_net fairlead_ctl_client fairlead_replicator fairlead_bolt fairlead_state fairlead_mvcc)
fairlead_reuse_headers(fairlead_ctl_replication fairlead_proto_grpc)
fairlead_test(archive_test SOURCES archive/archive_test.cc archive/history_test.cc DEPS fairlead_archive)
