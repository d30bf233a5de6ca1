fairlead_library(fairlead_ctl_replication
  COLD_SOURCES archive_verb.cc connection.cc etcd_source.cc etcd_stream.cc etcd_watch.cc spool.cc verbs.cc
  DEPS fairlead_archive fairlead_ctl_snapshot fairlead_net fairlead_ctl_client fairlead_replicator fairlead_bolt fairlead_state fairlead_mvcc)
