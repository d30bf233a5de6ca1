fairlead_library(fairlead_replicator
  COLD_SOURCES cluster.cc promotion.cc replicator.cc source.cc switchover.cc target.cc
  DEPS fairlead_base fairlead_proto fairlead_state fairlead_mvcc)
