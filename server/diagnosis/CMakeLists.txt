fairlead_library(fairlead_diagnosis COLD_SOURCES findings.cc findings_health.cc limits.cc manual.cc metrics.cc replication.cc survey.cc
  DEPS fairlead_base fairlead_proto)
fairlead_test(diagnosis_test SOURCES findings_test.cc DEPS fairlead_diagnosis)
