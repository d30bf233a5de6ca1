fairlead_library(fairlead_sim_judge
  SOURCES model.cc checker.cc
  SOURCES v2_checker.cc v2_evidence.cc v2_model.cc
  DEPS fairlead_base fairlead_io)
fairlead_library(fairlead_sim
  SOURCES outside.cc
  COLD_SOURCES cluster.cc disk_trouble.cc guests.cc kept_versions.cc nemesis.cc old_copies.cc pool.cc raft_watch.cc simulation.cc
    trials.cc users.cc watcher.cc workload.cc
  COLD_SOURCES byte_clients.cc failovers.cc mishaps.cc v2_clients.cc v2_connection.cc v2_load.cc v2_watchers.cc v2_witness.cc
    program.cc site.cc site_clients.cc slow_members.cc small_cluster.cc standbys.cc unstable_links.cc
  COLD_SOURCES bucket.cc histories.cc history_checks.cc history_world.cc model_cluster.cc
  DEPS fairlead_backup fairlead_replicator fairlead_sim_judge fairlead_io_sim peer_message_tap fairlead_server_member fairlead_node fairlead_net fairlead_proto)
# Their definitions of the clock's functions must be found by shared libraries too.
target_link_options(fairlead_sim PUBLIC -rdynamic)
fairlead_binary(fairlead-sim SOURCES main.cc DEPS ${fairlead_hot_libraries} fairlead_sim)
fairlead_test(sim_test SOURCES checker_test.cc v2_checker_test.cc outside_test.cc DEPS fairlead_sim OpenSSL::Crypto)
fairlead_long_test(sim_discovery_test SOURCES discovery_run.cc discovery_run_test.cc
  DEPS fairlead_discovery fairlead_io_sim fairlead_server_member)
fairlead_long_test(sim_proxy_test SOURCES proxy_keep_alive_test.cc proxy_leasing_test.cc DEPS fairlead_proxy_grpc fairlead_sim)
