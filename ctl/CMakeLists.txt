find_package(OpenSSL REQUIRED)
find_package(nlohmann_json REQUIRED)
fairlead_library(fairlead_ctl
  SOURCES
    address.cc
    auth.cc
    backup_delete.cc
    backup_save.cc
    backup_source.cc
    backup_verbs.cc
    bulk.cc
    changes.cc
    check.cc
    client.cc
    command.cc
    completion.cc
    data_dir.cc
    doctor.cc
    endpoint.cc
    exit.cc
    findings.cc
    findings_health.cc
    go_format.cc
    input.cc
    kv.cc
    lease.cc
    load.cc
    local.cc
    lock.cc
    member.cc
    metrics.cc
    mirror.cc
    outage.cc
    print.cc
    progress.cc
    restore.cc
    restore_result.cc
    result_file.cc
    rollback.cc
    screen.cc
    snapshot_file.cc
    srv.cc
    status.cc
    suggest.cc
    survey.cc
    survivor.cc
    top.cc
    txn.cc
    v2_backup.cc
    watch.cc
    wire.cc
  DEPS fairlead_backup fairlead_import fairlead_storage fairlead_bolt fairlead_mvcc fairlead_io fairlead_base fairlead_proto
    fairlead_proto_grpc
    OpenSSL::SSL OpenSSL::Crypto nlohmann_json::nlohmann_json resolv)
fairlead_binary(fairleadctl SOURCES main.cc DEPS fairlead_ctl fairlead_ctl_v2)
fairlead_test(ctl_test SOURCES address_test.cc changes_test.cc client_test.cc command_test.cc findings_test.cc go_format_test.cc input_test.cc outage_test.cc suggest_test.cc
  DEPS fairlead_ctl)
fairlead_precompile(fairlead_ctl ctl/verbs.h)
