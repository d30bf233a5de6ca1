fairlead_library(fairlead_backup_key COLD_SOURCES key.cc DEPS fairlead_base OpenSSL::Crypto)
