fairlead_library(fairlead_tls
  SOURCES config.cc context.cc engine.cc etcd_rules.cc gate.cc handshakes.cc library.cc net.cc self_cert.cc stream.cc tickets.cc
  DEPS fairlead_base fairlead_x509 OpenSSL::SSL OpenSSL::Crypto)
if(FAIRLEAD_TESTS)
  fairlead_library(tls_test_pki SOURCES test_pki.cc DEPS fairlead_tls)
endif()
fairlead_test(tls_test SOURCES engine_test.cc DEPS tls_test_pki fairlead_io)
