fairlead_library(fairlead_ctl_doctor
  COLD_SOURCES doctor.cc screen.cc status.cc take_survey.cc top.cc usage.cc
  DEPS fairlead_ctl_client)
