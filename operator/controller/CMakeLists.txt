fairlead_library(fairlead_controller
  COLD_SOURCES backup_note.cc backup_objects.cc backup_reconciler.cc certificates.cc defaults.cc execute.cc jobs.cc log.cc metrics.cc pod_settings.cc
    objects.cc observe.cc operator.cc read_discovery_url.cc reconciler.cc requests.cc restores.cc results.cc status_server.cc convert.cc
    agents.cc container_status.cc job_builder.cc nodes.cc pod_check.cc pod_secrets.cc source.cc volumes.cc
  DEPS fairlead_backup_key fairlead_plan fairlead_crd fairlead_cron fairlead_http fairlead_kube fairlead_member fairlead_pki prometheus-cpp::core)
target_link_libraries(fairlead_controller PRIVATE Deps::httplib OpenSSL::SSL OpenSSL::Crypto)

if(FAIRLEAD_TESTS)
  fairlead_test(controller_test SOURCES container_status_test.cc status_server_test.cc objects_test.cc read_discovery_url_test.cc DEPS fairlead_controller Deps::httplib OpenSSL::SSL OpenSSL::Crypto)
endif()
