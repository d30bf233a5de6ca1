fairlead_library(fairlead_x509 COLD_SOURCES x509.cc DEPS fairlead_base OpenSSL::Crypto)
