fairlead_library(fairlead_timeline COLD_SOURCES ancestry.cc promotions.cc relation.cc DEPS fairlead_base)
