fairlead_library(fairlead_ctl_doctor
  COLD_SOURCES doctor.cc findings.cc findings_health.cc replication.cc screen.cc status.cc survey.cc top.cc
  DEPS fairlead_ctl_client)
