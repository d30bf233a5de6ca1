fairlead_library(fairlead_peer SOURCES channel.cc codec.cc hello.cc host_monitor.cc starts.cc transport.cc wire_text.cc
  DEPS fairlead_base fairlead_raft fairlead_state fairlead_io)
fairlead_test(peer_test SOURCES codec_test.cc host_monitor_test.cc transport_test.cc wire_text_test.cc DEPS fairlead_peer fairlead_io_sim)
fairlead_fuzz(peer SOURCES peer_fuzz.cc DEPS fairlead_peer)
fairlead_library(peer_message_tap SOURCES testing/message_tap.cc DEPS fairlead_peer)
