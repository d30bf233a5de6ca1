fairlead_library(fairlead_kube
  COLD_SOURCES api.cc events.cc exec_api.cc http_api.cc http_request.cc http_status.cc
    http_watch.cc informer.cc kubeconfig.cc leader_api.cc lease.cc object.cc reloaded_file.cc subprocess.cc tls.cc
    work_queue.cc yaml.cc
  DEPS fairlead_base fairlead_http fairlead_x509 nlohmann_json::nlohmann_json)
target_link_libraries(fairlead_kube PRIVATE Deps::yaml OpenSSL::SSL OpenSSL::Crypto Threads::Threads)

fairlead_test(kube_test SOURCES kube_test.cc kubeconfig_test.cc machinery_test.cc subprocess_test.cc http_client_test.cc
  DEPS fairlead_kube)
