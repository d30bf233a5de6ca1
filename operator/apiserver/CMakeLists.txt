fairlead_library(fairlead_apiserver
  COLD_SOURCES builtin.cc cel.cc client.cc http_front.cc job_controller.cc managed_fields.cc schema.cc server.cc
    server_write.cc
  DEPS fairlead_kube)
target_link_libraries(fairlead_apiserver PRIVATE Deps::httplib OpenSSL::SSL OpenSSL::Crypto Threads::Threads)

fairlead_test(kube_contract_test SOURCES contract_test.cc DEPS fairlead_apiserver fairlead_kube)
fairlead_test(kube_watch_test SOURCES contract_watch_test.cc http_test.cc DEPS fairlead_apiserver fairlead_kube OpenSSL::Crypto)
