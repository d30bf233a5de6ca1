fairlead_library(fairlead_pki COLD_SOURCES pki.cc DEPS fairlead_x509 OpenSSL::Crypto)
fairlead_test(pki_test SOURCES pki_test.cc DEPS fairlead_pki)
