fairlead_library(fairlead_dns SOURCES srv.cc DEPS fairlead_base resolv)
