fairlead_library(fairlead_state
  SOURCES alarm.cc apply.cc auth.cc auth_check.cc auth_codec.cc auth_ranges.cc member_change.cc membership.cc replacement.cc requests.cc
    memory.cc state.cc term_history.cc v2_command.cc v2_history.cc v2_record.cc v2_tree.cc version.cc
    apply_replication.cc batch.cc provenance.cc replication.cc
  DEPS fairlead_base fairlead_timeline fairlead_raft fairlead_mvcc OpenSSL::Crypto)
fairlead_test(state_test
  SOURCES state_test.cc member_change_test.cc membership_test.cc replacement_test.cc requests_test.cc term_history_test.cc
    v2_tree_test.cc version_test.cc
  SOURCES auth_test.cc provenance_test.cc
  DEPS fairlead_state)
