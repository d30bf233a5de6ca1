#include "server/config/flags.h"

#include <algorithm>
#include <cctype>

#include "server/config/values.h"

namespace fairlead::server {
namespace {

constexpr FlagState kNotNeeded = FlagState::kNotNeeded;

// clang-format off
const Flag kFlags[] = {
    {"Member", "name", Kind::kString, field<&Options::name>, "Human-readable name for this member.",
     "e2e/interop/settings/flags_test.sh: name, data-dir, listen and advertise URLs"},
    {"Member", "data-dir", Kind::kString, field<&Options::data_dir>, "Path to the data directory.",
     "e2e/interop/settings/flags_test.sh: name, data-dir, listen and advertise URLs", FlagState::kWorks, "", "${name}.etcd"},
    {"Member", "wal-dir", Kind::kString, field<&Options::wal_dir>,
     "Path to the dedicated wal directory, which holds the Raft log segments.", "e2e/interop/settings/flags_test.sh: wal-dir"},
    {"Member", "snapshot-count", Kind::kUint, nullptr, "Number of committed transactions to trigger a snapshot.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded,
     "applied data is flushed to disk by size and time, not by entry count; see --fairlead-checkpoint-tail", "10000"},
    {"Member", "heartbeat-interval", Kind::kUint, field<&Options::heartbeat_interval_ms>,
     "Time (in milliseconds) of a heartbeat interval.", "e2e/interop/settings/flags_test.sh: heartbeat-interval"},
    {"Member", "election-timeout", Kind::kUint, field<&Options::election_timeout_ms>,
     "Time (in milliseconds) for an election to timeout. See tuning documentation for details.",
     "e2e/interop/settings/flags_test.sh: election-timeout"},
    {"Member", "initial-election-tick-advance", Kind::kBool, nullptr,
     "Whether to fast-forward initial election ticks on boot for faster election.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded,
     "a new cluster elects a leader as soon as a quorum is connected, and a restarted member waits a full election timeout", "true"},
    {"Member", "listen-peer-urls", Kind::kString, field<&Options::listen_peer_urls>,
     "List of URLs to listen on for peer traffic.", "e2e/interop/settings/flags_test.sh: name, data-dir, listen and advertise URLs"},
    {"Member", "listen-client-urls", Kind::kString, field<&Options::listen_client_urls>,
     "List of URLs to listen on for client grpc traffic and http as long as --listen-client-http-urls is not specified.",
     "e2e/interop/settings/flags_test.sh: name, data-dir, listen and advertise URLs"},
    {"Member", "listen-client-http-urls", Kind::kString, field<&Options::listen_client_http_urls>,
     "List of URLs to listen on for HTTP client traffic only. If set, --listen-client-urls serves only gRPC.", "e2e/interop/settings/tls_test.sh: pages and gRPC apart"},
    {"Member", "max-snapshots", Kind::kUint, nullptr,
     "Maximum number of snapshot files to retain (0 is unlimited). Deprecated in v3.6 and will be decommissioned in v3.8.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded,
     "data files are deleted automatically once they are no longer needed", "5"},
    {"Member", "max-wals", Kind::kUint, nullptr, "Maximum number of wal files to retain (0 is unlimited).",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded,
     "WAL files are reused once their entries are flushed to the data files; see --fairlead-log-segment", "5"},
    {"Member", "memory-mlock", Kind::kBool, field<&Options::memory_mlock>,
     "Enable to lock the memory of the process into RAM (mlockall).", "e2e/interop/settings/flags_test.sh: memory-mlock"},
    {"Member", "backend-bbolt-freelist-type", Kind::kString, nullptr,
     "BackendFreelistType specifies the type of freelist that boltdb backend uses(array and map are supported types).",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "there is no bbolt file: the data is stored in immutable files", "map"},
    {"Member", "backend-batch-interval", Kind::kDurationMs, nullptr,
     "BackendBatchInterval is the maximum time before commit the backend transaction.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "there are no backend transactions: see --fairlead-checkpoint-tail", "0s"},
    {"Member", "backend-batch-limit", Kind::kSigned, nullptr,
     "BackendBatchLimit is the maximum operations before commit the backend transaction.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "there are no backend transactions: see --fairlead-checkpoint-tail", "0"},
    {"Member", "quota-backend-bytes", Kind::kSigned, field<&Options::quota_backend_bytes>,
     "Raise alarms when backend size exceeds the given quota (0 defaults to low space quota).",
     "e2e/interop/storage/space_test.sh: alarm commands"},
    {"Member", "max-txn-ops", Kind::kUint, field<&Options::max_txn_ops>,
     "Maximum number of operations permitted in a transaction.", "e2e/interop/settings/flags_test.sh: max-txn-ops"},
    {"Member", "max-request-bytes", Kind::kInt, field<&Options::max_request_bytes>,
     "Maximum client request size in bytes the server will accept.", "e2e/interop/settings/flags_test.sh: max-request-bytes"},
    {"Member", "max-concurrent-streams", Kind::kUint, field<&Options::max_concurrent_streams>,
     "Maximum concurrent streams that each client can open at a time (0 leaves only the limit by memory).", "e2e/interop/settings/flags_test.sh: max-concurrent-streams"},
    {"Member", "grpc-keepalive-min-time", Kind::kDurationMs, field<&Options::grpc_keepalive_min_time_ms>,
     "Minimum duration interval that a client should wait before pinging server.", "e2e/interop/settings/flags_test.sh: grpc-keepalive-min-time"},
    {"Member", "grpc-keepalive-interval", Kind::kDurationMs, field<&Options::grpc_keepalive_interval_ms>,
     "Frequency duration of server-to-client ping to check if a connection is alive (0 to disable).", "e2e/interop/settings/flags_test.sh: grpc-keepalive-interval"},
    {"Member", "grpc-keepalive-timeout", Kind::kDurationMs, field<&Options::grpc_keepalive_timeout_ms>,
     "Additional duration of wait before closing a non-responsive connection (0 to disable).", "e2e/interop/settings/flags_test.sh: grpc-keepalive-interval, grpc-keepalive-timeout"},
    {"Member", "enable-grpc-gateway", Kind::kBool, field<&Options::enable_grpc_gateway>,
     "Enable GRPC gateway.", "e2e/interop/api/gateway_test.py: test_gateway_off"},
    {"Member", "raft-read-timeout", Kind::kDurationMs, nullptr, "Read timeout set on each rafthttp connection",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "unresponsive peers are detected by missed heartbeats; see --election-timeout", "5s"},
    {"Member", "raft-write-timeout", Kind::kDurationMs, nullptr, "Write timeout set on each rafthttp connection",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "unresponsive peers are detected by missed heartbeats; see --election-timeout", "5s"},
    {"Member", "socket-reuse-port", Kind::kBool, field<&Options::socket_reuse_port>,
     "Enable to set socket option SO_REUSEPORT on listeners allowing rebinding of a port already in use.",
     "e2e/interop/settings/flags_test.sh: socket-reuse-port"},
    {"Member", "socket-reuse-address", Kind::kBool, nullptr,
     "Enable to set socket option SO_REUSEADDR on listeners allowing binding to an address in TIME_WAIT state.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "listeners always have SO_REUSEADDR", "false"},
    {"Member", "feature-gates", Kind::kString, field<&Options::feature_gates>,
     "A set of key=value pairs that describe server level feature gates for alpha/experimental features; the gates are listed below.",
     "e2e/interop/api/lease_test.sh: checkpoints"},

    {"Clustering", "initial-advertise-peer-urls", Kind::kString, field<&Options::initial_advertise_peer_urls>,
     "List of this member's peer URLs to advertise to the rest of the cluster.", "e2e/interop/membership/bootstrap_test.sh: static: the own URL is not the advertised one"},
    {"Clustering", "initial-cluster", Kind::kString, field<&Options::initial_cluster>,
     "Initial cluster configuration for bootstrapping.", "e2e/interop/membership/bootstrap_test.sh: static: the own name is not there", FlagState::kWorks, "", "default=http://localhost:2380"},
    {"Clustering", "initial-cluster-state", Kind::kString, field<&Options::initial_cluster_state>,
     "Initial cluster state ('new' when bootstrapping a new cluster or 'existing' when adding new members to an existing cluster).", "e2e/interop/settings/flags_test.sh: initial-cluster-state"},
    {"Clustering", "initial-cluster-token", Kind::kString, field<&Options::initial_cluster_token>,
     "Initial cluster token for the etcd cluster during bootstrap.", "e2e/interop/membership/bootstrap_test.sh: three members by SRV records with a suffix"},
    {"Clustering", "advertise-client-urls", Kind::kString, field<&Options::advertise_client_urls>,
     "List of this member's client URLs to advertise to the public.", "e2e/interop/membership/bootstrap_test.sh: three members by SRV records"},
    {"Clustering", "discovery-token", Kind::kString, field<&Options::discovery_token>,
     "V3 discovery: discovery token for the etcd cluster to be bootstrapped.", "e2e/interop/membership/bootstrap_test.sh: three members by a token"},
    {"Clustering", "discovery-endpoints", Kind::kString, field<&Options::discovery_endpoints>,
     "V3 discovery: List of gRPC endpoints of the discovery service.", "e2e/interop/membership/bootstrap_test.sh: three members by a token"},
    {"Clustering", "discovery-dial-timeout", Kind::kDurationMs, field<&Options::discovery_dial_timeout_ms>,
     "Discovery: dial timeout for client connections.", "server/discovery/discovery_test.cc: AServiceThatDoesNotAnswerIsAskedAgain"},
    {"Clustering", "discovery-request-timeout", Kind::kDurationMs, field<&Options::discovery_request_timeout_ms>,
     "Discovery: timeout for discovery requests (excluding dial timeout).", "server/discovery/discovery_test.cc: AServiceThatDoesNotAnswerIsAskedAgain"},
    {"Clustering", "discovery-keepalive-time", Kind::kDurationMs, field<&Options::discovery_keepalive_time_ms>,
     "V3 discovery: keepalive time for client connections.", "server/discovery/discovery_test.cc: ASilentServiceIsLeft"},
    {"Clustering", "discovery-keepalive-timeout", Kind::kDurationMs, field<&Options::discovery_keepalive_timeout_ms>,
     "V3 discovery: keepalive timeout for client connections.", "server/discovery/discovery_test.cc: ASilentServiceIsLeft"},
    {"Clustering", "discovery-insecure-transport", Kind::kBool, field<&Options::discovery_insecure_transport>,
     "V3 discovery: disable transport security for client connections.", "e2e/interop/membership/bootstrap_test.sh: token over TLS"},
    {"Clustering", "discovery-insecure-skip-tls-verify", Kind::kBool, field<&Options::discovery_insecure_skip_tls_verify>,
     "Discovery: skip server certificate verification (CAUTION: this option should be enabled only for testing purposes).", "e2e/interop/membership/bootstrap_test.sh: token over TLS, not verified"},
    {"Clustering", "discovery-cert", Kind::kString, field<&Options::discovery_cert>,
     "Discovery: identify secure client using this TLS certificate file.", "e2e/interop/membership/bootstrap_test.sh: token over TLS"},
    {"Clustering", "discovery-key", Kind::kString, field<&Options::discovery_key>,
     "Discovery: identify secure client using this TLS key file.", "e2e/interop/membership/bootstrap_test.sh: token over TLS"},
    {"Clustering", "discovery-cacert", Kind::kString, field<&Options::discovery_cacert>,
     "Discovery: verify certificates of TLS-enabled secure servers using this CA bundle.", "e2e/interop/membership/bootstrap_test.sh: token over TLS"},
    {"Clustering", "discovery-user", Kind::kString, field<&Options::discovery_user>,
     "Discovery: username[:password] for authentication.", "server/discovery/discovery_test.cc: Passwords"},
    {"Clustering", "discovery-password", Kind::kString, field<&Options::discovery_password>,
     "Discovery: password for authentication (if this option is used, --user option shouldn't include password).", "server/discovery/discovery_test.cc: Passwords"},
    {"Clustering", "discovery-fallback", Kind::kString, field<&Options::discovery_fallback>,
     "Behavior when discovery finds that the cluster is already full: 'exit' or 'proxy'. With --discovery the default is 'proxy'.", "e2e/interop/proxying/proxy_mode_test.py: test_fallback"},
    {"Clustering", "discovery-srv", Kind::kString, field<&Options::discovery_srv>,
     "DNS srv domain used to bootstrap the cluster.", "e2e/interop/membership/bootstrap_test.sh: three members by SRV records"},
    {"Clustering", "discovery-srv-name", Kind::kString, field<&Options::discovery_srv_name>,
     "Suffix to the dns srv name queried when bootstrapping.", "e2e/interop/membership/bootstrap_test.sh: three members by SRV records with a suffix"},
    {"Clustering", "discovery", Kind::kString, field<&Options::discovery>,
     "Discovery URL used to bootstrap the cluster (v2 discovery protocol).", "e2e/interop/membership/discovery_test.py: test_three_members_by_url"},
    {"Clustering", "discovery-proxy", Kind::kString, field<&Options::discovery_proxy>,
     "HTTP proxy to use for traffic to the discovery service given by --discovery.", "e2e/interop/membership/discovery_test.py: test_through_an_http_proxy"},
    {"Clustering", "enable-v2", Kind::kBool, field<&Options::enable_v2>,
     "Accept etcd V2 client requests. If the flag is not set, they are accepted unless v3 authentication is enabled and v2 authentication is disabled.",
     "e2e/interop/v2/v2_test.py: test_enable_v2"},
    {"Clustering", "strict-reconfig-check", Kind::kBool, field<&Options::strict_reconfig_check>,
     "Reject reconfiguration requests that would cause quorum loss.",
     "e2e/interop/settings/flags_test.sh: strict-reconfig-check"},
    {"Clustering", "auto-compaction-retention", Kind::kString, field<&Options::auto_compaction_retention>,
     "Auto compaction retention length. 0 means disable auto compaction.", "e2e/interop/settings/flags_test.sh: auto-compaction"},
    {"Clustering", "auto-compaction-mode", Kind::kString, field<&Options::auto_compaction_mode>,
     "Interpret 'auto-compaction-retention' one of: periodic|revision. 'periodic' for duration based retention, defaulting to hours if no time unit is provided (e.g. '5m'). 'revision' for revision number based retention.",
     "e2e/interop/settings/flags_test.sh: auto-compaction"},
    {"Clustering", "pre-vote", Kind::kBool, nullptr,
     "Enable the raft Pre-Vote algorithm to prevent disruption when a node that has been partitioned away rejoins the cluster.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "pre-vote is always on", "true"},
    {"Clustering", "v2-deprecation", Kind::kString, nullptr, "Phase of v2store deprecation. The default value is enforced, ignoring user input.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "the v2 store is always kept; --enable-v2=false stops serving it", "write-only"},

    {"Proxy", "proxy", Kind::kString, field<&Options::proxy>,
     "Proxy mode setting ('off', 'readonly' or 'on'). A proxy forwards requests to the cluster and is not a member.", "e2e/interop/proxying/proxy_mode_test.py: test_static"},
    {"Proxy", "proxy-failure-wait", Kind::kUint, field<&Options::proxy_failure_wait_ms>,
     "Time (in milliseconds) for which a failed endpoint is tried only after all other endpoints.", "server/proxy/http/http_forward_test.cc: AFailedEndpointIsTriedLast"},
    {"Proxy", "proxy-refresh-interval", Kind::kInt, field<&Options::proxy_refresh_interval_ms>,
     "Time (in milliseconds) between two refreshes of the endpoints.", "e2e/interop/proxying/proxy_mode_test.py: test_follows_membership"},
    {"Proxy", "proxy-dial-timeout", Kind::kUint, field<&Options::proxy_dial_timeout_ms>,
     "Dial timeout (in milliseconds) for forwarded HTTP requests (0 to disable).", "server/proxy/http/http_forward_test.cc: DialTimeout"},
    {"Proxy", "proxy-write-timeout", Kind::kUint, field<&Options::proxy_write_timeout_ms>,
     "Write timeout (in milliseconds) for forwarded HTTP requests (0 to disable).", "server/proxy/http/http_forward_test.cc: WriteTimeout"},
    {"Proxy", "proxy-read-timeout", Kind::kUint, field<&Options::proxy_read_timeout_ms>,
     "Read timeout (in milliseconds) for HTTP responses (0 to disable, which watches require).", "e2e/interop/proxying/proxy_mode_test.py: test_read_timeout"},

    {"Security", "cert-file", Kind::kString, field<&Options::cert_file>,
     "Path to the server TLS certificate (with its chain) for clients.", "e2e/interop/settings/tls_test.sh: mutual TLS"},
    {"Security", "key-file", Kind::kString, field<&Options::key_file>,
     "Path to the key of --cert-file.", "e2e/interop/settings/tls_test.sh: mutual TLS"},
    {"Security", "client-cert-file", Kind::kString, field<&Options::client_cert_file>,
     "Path to a client certificate for the gRPC gateway. It is validated at startup but not used, because the gateway runs in-process.", "e2e/interop/settings/tls_test.sh: contradictions"},
    {"Security", "client-key-file", Kind::kString, field<&Options::client_key_file>,
     "Path to the key of --client-cert-file.", "e2e/interop/settings/tls_test.sh: contradictions"},
    {"Security", "client-cert-auth", Kind::kBool, field<&Options::client_cert_auth>,
     "Require clients to present a certificate. Its common name is used as the user name.", "e2e/interop/settings/tls_test.sh: mutual TLS"},
    {"Security", "client-crl-file", Kind::kString, field<&Options::client_crl_file>,
     "Path to the client certificate revocation list file.", "e2e/interop/settings/tls_test.sh: a revoked certificate"},
    {"Security", "client-cert-allowed-hostname", Kind::kString, field<&Options::client_cert_allowed_hostname>,
     "Comma-separated list of allowed SAN hostnames or IP addresses for client certificates.", "e2e/interop/settings/tls_test.sh: allowed hostname"},
    {"Security", "trusted-ca-file", Kind::kString, field<&Options::trusted_ca_file>,
     "Path to the CA bundle that verifies client certificates.", "e2e/interop/settings/tls_test.sh: mutual TLS"},
    {"Security", "auto-tls", Kind::kBool, field<&Options::auto_tls>,
     "Client TLS with a self-signed certificate.", "e2e/interop/settings/tls_test.sh: auto TLS"},
    {"Security", "peer-cert-file", Kind::kString, field<&Options::peer_cert_file>,
     "Path to the server TLS certificate for other members.", "e2e/interop/settings/tls_test.sh: three members"},
    {"Security", "peer-key-file", Kind::kString, field<&Options::peer_key_file>,
     "Path to the key of --peer-cert-file.", "e2e/interop/settings/tls_test.sh: three members"},
    {"Security", "peer-client-cert-file", Kind::kString, field<&Options::peer_client_cert_file>,
     "Path to the client certificate presented to peers (default: --peer-cert-file).", "e2e/interop/settings/tls_test.sh: three members"},
    {"Security", "peer-client-key-file", Kind::kString, field<&Options::peer_client_key_file>,
     "Path to the key of --peer-client-cert-file.", "e2e/interop/settings/tls_test.sh: three members"},
    {"Security", "peer-client-cert-auth", Kind::kBool, field<&Options::peer_client_cert_auth>,
     "Require peers to present a client certificate.", "e2e/interop/settings/tls_test.sh: three members"},
    {"Security", "peer-trusted-ca-file", Kind::kString, field<&Options::peer_trusted_ca_file>,
     "Path to the CA bundle that verifies the members' certificates.", "e2e/interop/settings/tls_test.sh: three members"},
    {"Security", "peer-crl-file", Kind::kString, field<&Options::peer_crl_file>,
     "Path to the peer certificate revocation list file.", "e2e/interop/settings/tls_test.sh: a revoked member"},
    {"Security", "peer-cert-allowed-cn", Kind::kString, field<&Options::peer_cert_allowed_cn>,
     "Comma-separated list of allowed common names for peer certificates.", "e2e/interop/settings/tls_test.sh: a wrong common name"},
    {"Security", "peer-cert-allowed-hostname", Kind::kString, field<&Options::peer_cert_allowed_hostname>,
     "Comma-separated list of allowed SAN hostnames or IP addresses for peer certificates.", "e2e/interop/settings/tls_test.sh: a wrong hostname"},
    {"Security", "peer-auto-tls", Kind::kBool, field<&Options::peer_auto_tls>,
     "Peer TLS with a self-signed certificate.", "e2e/interop/settings/tls_test.sh: auto TLS"},
    {"Security", "self-signed-cert-validity", Kind::kUint, field<&Options::self_signed_cert_validity>,
     "Years for which the certificates of --auto-tls and --peer-auto-tls are valid.", "e2e/interop/settings/tls_test.sh: auto TLS"},
    {"Security", "cipher-suites", Kind::kString, field<&Options::cipher_suites>,
     "Comma-separated list of TLS cipher suites, named as in Go (empty selects Go's defaults).", "e2e/interop/settings/tls_test.sh: versions and cipher suites"},
    {"Security", "tls-min-version", Kind::kString, field<&Options::tls_min_version>,
     "Minimum TLS version: TLS1.2 or TLS1.3.", "e2e/interop/settings/tls_test.sh: versions and cipher suites"},
    {"Security", "tls-max-version", Kind::kString, field<&Options::tls_max_version>,
     "Maximum TLS version: TLS1.2 or TLS1.3 (default: the highest supported).", "e2e/interop/settings/tls_test.sh: versions and cipher suites"},

    {"Auth", "auth-token", Kind::kString, field<&Options::auth_token>,
     "Specify a v3 authentication token type and its options ('simple' or 'jwt').", "server/api/jwt_test.cc: AuthTokenOption"},
    {"Auth", "bcrypt-cost", Kind::kUint, field<&Options::bcrypt_cost>,
     "Specify the cost / strength of the bcrypt algorithm for hashing auth passwords. Valid values are between 4 and 31.", "e2e/interop/settings/flags_test.sh: bcrypt-cost"},
    {"Auth", "auth-token-ttl", Kind::kUint, field<&Options::auth_token_ttl_seconds>,
     "Time (in seconds) of the auth-token-ttl.", "e2e/interop/settings/flags_test.sh: auth-token-ttl"},
    {"HTTP", "cors", Kind::kString, field<&Options::cors>,
     "Comma-separated whitelist of origins for CORS, or cross-origin resource sharing, (empty or * means allow all).",
     "e2e/interop/api/gateway_test.py: test_cors_and_hosts"},
    {"HTTP", "host-whitelist", Kind::kString, field<&Options::host_whitelist>,
     "Acceptable hostnames from HTTP client requests, if server is not secure (empty or * means allow all).",
     "e2e/interop/api/gateway_test.py: test_cors_and_hosts"},

    {"Profiling and Monitoring", "enable-pprof", Kind::kBool, field<&Options::enable_pprof>,
     "Enable runtime profiling data via HTTP server. Address is at client URL + \"/debug/pprof/\". Serves profile (CPU, for go tool pprof), symbol and cmdline; Go runtime profiles are not available.",
     "e2e/interop/observability/debug_test.py: pprof"},
    {"Profiling and Monitoring", "listen-metrics-urls", Kind::kString, field<&Options::listen_metrics_urls>,
     "List of URLs to listen on for the /metrics and /health endpoints. For https, the client URL TLS info is used.", "e2e/interop/settings/flags_test.sh: listen-metrics-urls"},
    {"Profiling and Monitoring", "metrics", Kind::kString, field<&Options::metrics>,
     "Set level of detail for exported metrics, specify 'extensive' to include server side grpc histogram metrics.",
     "e2e/interop/observability/metrics_test.py: extensive"},

    {"Logging", "logger", Kind::kString, field<&Options::logger>, "Currently only supports 'zap' for structured logging.", "e2e/interop/settings/flags_test.sh: refusals"},
    {"Logging", "log-outputs", Kind::kString, field<&Options::log_outputs>,
     "Specify 'stdout' or 'stderr' to skip journald logging even when running under systemd, or list of comma separated output targets.", "e2e/interop/settings/flags_test.sh: log-outputs, log-level, log-format"},
    {"Logging", "log-level", Kind::kString, field<&Options::log_level>,
     "Configures log level. Only supports debug, info, warn, error, panic, or fatal.", "e2e/interop/settings/flags_test.sh: log-outputs, log-level, log-format"},

    {"Logging", "log-format", Kind::kString, field<&Options::log_format>,
     "Configures log format. Only supports json, console.", "e2e/interop/settings/flags_test.sh: log-outputs, log-level, log-format"},
    {"Logging", "enable-log-rotation", Kind::kBool, field<&Options::enable_log_rotation>,
     "Enable log rotation of a single log-outputs file target.", "e2e/interop/settings/flags_test.sh: enable-log-rotation, log-rotation-config-json"},
    {"Logging", "log-rotation-config-json", Kind::kString, field<&Options::log_rotation_config_json>,
     "Configures log rotation if enabled with a JSON logger config. MaxSize(MB), MaxAge(days,0=no limit), MaxBackups(0=no limit), LocalTime(use computers local time), Compress(gzip).",
     "e2e/interop/settings/flags_test.sh: enable-log-rotation, log-rotation-config-json"},
    {"Logging", "warning-unary-request-duration", Kind::kDurationMs, field<&Options::warning_unary_request_duration_ms>,
     "Set time duration after which a warning is logged if a unary request takes more than this duration.",
     "e2e/interop/observability/debug_test.py: request stats"},

    {"Distributed tracing", "enable-distributed-tracing", Kind::kBool, field<&Options::enable_distributed_tracing>,
     "Enable distributed tracing.", "e2e/interop/observability/tracing_test.py: the same spans"},
    {"Distributed tracing", "distributed-tracing-address", Kind::kString, field<&Options::distributed_tracing_address>,
     "Distributed tracing collector address.", "e2e/interop/observability/tracing_test.py: the same spans"},
    {"Distributed tracing", "distributed-tracing-service-name", Kind::kString, field<&Options::distributed_tracing_service_name>,
     "Distributed tracing service name, must be same across all etcd instances.", "e2e/interop/observability/tracing_test.py: resource"},
    {"Distributed tracing", "distributed-tracing-instance-id", Kind::kString, field<&Options::distributed_tracing_instance_id>,
     "Distributed tracing instance ID, must be unique per each etcd instance.", "e2e/interop/observability/tracing_test.py: resource"},
    {"Distributed tracing", "distributed-tracing-sampling-rate", Kind::kSigned, field<&Options::distributed_tracing_sampling_rate>,
     "Number of samples to collect per million spans for distributed tracing.", "e2e/interop/observability/tracing_test.py: sampling"},

    {"Features", "compaction-batch-limit", Kind::kSigned, nullptr,
     "CompactionBatchLimit sets the maximum revisions deleted in each compaction batch.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "compaction batches are limited by time", "1000"},
    {"Features", "snapshot-catchup-entries", Kind::kUint, field<&Options::snapshot_catchup_entries>,
     "Number of entries for a slow follower to catch up after compacting the raft storage entries.",
     "e2e/interop/settings/flags_test.sh: snapshot-catchup-entries"},
    {"Features", "downgrade-check-time", Kind::kDurationMs, field<&Options::downgrade_check_time_ms>,
     "Duration of time between two downgrade status checks.", "server/node/cluster_test.cc: ADowngradeIsOverWhenAllHaveArrived"},
    {"Features", "corrupt-check-time", Kind::kDurationMs, field<&Options::corrupt_check_time_ms>,
     "Duration of time between cluster corruption check passes.",
     "e2e/interop/settings/flags_test.sh: corrupt-check-time"},
    {"Features", "compact-hash-check-time", Kind::kDurationMs, field<&Options::compact_hash_check_time_ms>,
     "Duration of time between leader checks followers compaction hashes.",
     "e2e/interop/settings/flags_test.sh: compact-hash-check-time"},
    {"Features", "watch-progress-notify-interval", Kind::kDurationMs, field<&Options::watch_progress_notify_interval_ms>,
     "Duration of periodical watch progress notification.", "e2e/interop/settings/flags_test.sh: watch-progress-notify-interval"},
    {"Features", "warning-apply-duration", Kind::kDurationMs, field<&Options::warning_apply_duration_ms>,
     "Warning is generated if requests take more than this duration.", "e2e/interop/settings/flags_test.sh: warning-apply-duration"},
    {"Features", "bootstrap-defrag-threshold-megabytes", Kind::kUint, nullptr,
     "Enable the defrag during etcd server bootstrap on condition that it will free at least the provided threshold of disk space.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "defragmentation is unnecessary, because disk space is reclaimed in the background", "0"},
    {"Features", "peer-skip-client-san-verification", Kind::kBool, field<&Options::peer_skip_client_san_verification>,
     "Skip verifying that the SAN of a peer's client certificate matches the address it connects from.", "e2e/interop/settings/tls_test.sh: a wrong address"},
    {"Features", "max-learners", Kind::kSigned, field<&Options::max_learners>,
     "Sets the maximum number of learners that can be available in the cluster membership.",
     "e2e/interop/settings/flags_test.sh: max-learners"},
    {"Features", "compaction-sleep-interval", Kind::kDurationMs, nullptr,
     "Sets the sleep interval between each compaction batch.",
     "server/config/options_test.cc: NotNeededFlagsWarnOnce", kNotNeeded, "compaction batches are limited by time", "10ms"},

    {"Unsafe feature", "force-new-cluster", Kind::kBool, field<&Options::force_new_cluster>,
     "Force to create a new one-member cluster from this data directory, removing all other members. Use it only after a permanent loss of quorum.", "e2e/interop/settings/flags_test.sh: force-new-cluster"},
    {"Unsafe feature", "unsafe-no-fsync", Kind::kBool, field<&Options::unsafe_no_fsync>,
     "Disables fsync, unsafe, will cause data loss. Use it only for tests with disposable data.",
     "e2e/interop/storage/disk_test.py: test_without_syncs"},

    {"Fairlead", "fairlead-accept-old-data", Kind::kBool, field<&Options::fairlead_accept_old_data>,
     "For this run only, count this member toward the quorum even though its data directory is an outdated copy. Writes that exist only on unavailable members are lost.",
     "server/node/start_guard_test.cc: AreAcceptedWithTheFlag"},
    {"Fairlead", "fairlead-termination-log", Kind::kString, field<&Options::fairlead_termination_log>,
     "File to which the server writes its exit reason as JSON on failure, such as /dev/termination-log in Kubernetes.",
     "e2e/interop/observability/exit_reason_test.py: test_exit_reasons"},
    {"Fairlead", "fairlead-root-password-file", Kind::kString, field<&Options::fairlead_root_password_file>,
     "If authentication is disabled when the member starts, give the user root the password in this file and enable authentication before serving clients. It changes nothing if authentication is already enabled.",
     "e2e/swap/settings_test.py: test_the_root_password_is_applied_before_clients_are_served"},
    {"Fairlead", "fairlead-limits-file", Kind::kString, field<&Options::fairlead_limits_file>,
     "YAML file with quotas by key prefix and rate limits by user. It is read again when it changes.",
     "e2e/cluster/limits_test.py: test_a_full_prefix_rejects_only_its_own_new_keys"},
    {"Fairlead", "fairlead-audit-log", Kind::kString, field<&Options::fairlead_audit_log>,
     "File to which the member appends one JSON line for each call that --fairlead-audit-log-events selects, or - for standard output. Values, passwords and tokens are never logged.",
     "e2e/cluster/audit_test.py: test_lines_name_the_caller_and_hide_secrets"},
    {"Fairlead", "fairlead-audit-log-events", Kind::kString, field<&Options::fairlead_audit_log_events>,
     "Comma-separated kinds of call for the audit log: writes, denials, logins, snapshots, admin, reads, or all.",
     "e2e/cluster/audit_test.py: test_reads_are_logged_on_request"},
    {"Fairlead", "fairlead-audit-log-size", Kind::kBytes, field<&Options::fairlead_audit_log_size_bytes>,
     "Maximum size of the audit log together with its seven rotated files.",
     "e2e/cluster/audit_test.py: test_rotation_keeps_the_size"},
    {"Fairlead", "fairlead-audit-log-strict", Kind::kBool, field<&Options::fairlead_audit_log_strict>,
     "While the audit log cannot be written, reject the calls that it would record. Otherwise their lines are dropped and counted.",
     "e2e/cluster/audit_test.py: test_strict_mode_rejects_writes_while_the_log_fails"},
    {"Fairlead", "fairlead-primary-gate-file", Kind::kString, field<&Options::fairlead_primary_gate_file>,
     "Reject clients until this file contains the word 'open', unless the cluster is a standby. Health checks, membership changes and replication still work.",
     "e2e/replication/gate_test.py: test_closed_gate_rejects_clients_and_keeps_leases"},
    {"Fairlead", "fairlead-start-as-standby", Kind::kBool, field<&Options::fairlead_start_as_standby>,
     "Reject clients while the cluster is empty and has not become a standby. The flag has no effect on a cluster with data, or after a promotion, so it can stay set.",
     "e2e/replication/gate_test.py: test_an_empty_cluster_waits_to_become_a_standby"},
    {"Fairlead", "fairlead-auto-disarm-delay", Kind::kDurationMs, field<&Options::fairlead_auto_disarm_delay_ms>,
     "Disarm the NOSPACE alarm automatically after the database has stayed below 90% of the quota for this long (0 to disable). After a disk or memory shortage, the delay is at most 10s.",
     "e2e/interop/storage/space_test.sh: NOSPACE ends by itself"},
    {"Fairlead", "fairlead-discovery-service", Kind::kBool, field<&Options::fairlead_discovery_service>,
     "Serve discovery URLs to other clusters on the client port: /new?size=N creates a token.",
     "e2e/interop/membership/discovery_service_test.py: test_in_a_cluster"},
    {"Fairlead", "fairlead-discovery-service-url", Kind::kString, field<&Options::fairlead_discovery_service_url>,
     "Public URL of the discovery service (if empty, the scheme and host of each request are used).",
     "e2e/interop/membership/discovery_service_test.py: test_public_url"},
    {"Fairlead", "fairlead-discovery-size-max", Kind::kInt, field<&Options::fairlead_discovery_size_max>,
     "Maximum cluster size for which the discovery service creates a token.",
     "e2e/interop/membership/discovery_service_test.py: test_limits"},
    {"Fairlead", "fairlead-discovery-token-ttl", Kind::kDurationMs, field<&Options::fairlead_discovery_token_ttl_ms>,
     "How long the discovery service keeps a token.",
     "e2e/interop/membership/discovery_service_test.py: test_expiry"},
    {"Fairlead", "fairlead-discovery-tokens-max", Kind::kInt, field<&Options::fairlead_discovery_tokens_max>,
     "Maximum number of tokens that the discovery service stores.",
     "e2e/interop/membership/discovery_service_test.py: test_limits"},
    {"Fairlead", "fairlead-discovery-srv-size", Kind::kUint, field<&Options::fairlead_discovery_srv_size>,
     "With --discovery-srv, wait up to a minute until the SRV records list this many members (0 to start without waiting).",
     "server/discovery/discovery_test.cc: WaitsUntilTheRecordsNameAllMembers"},
    {"Fairlead", "fairlead-drop-v2-keys", Kind::kBool, field<&Options::fairlead_drop_v2_keys>,
     "Skip the v2 store (v2 keys, users and roles) when importing an etcd data directory.",
     "e2e/interop/v2/v2_data_test.py: test_takeover_without_the_store"},
    {"Fairlead", "fairlead-free-space-floor", Kind::kBytes, field<&Options::fairlead_free_space_floor_bytes>,
     "Raise the NOSPACE alarm when free disk space falls below this size or an eighth of the disk, whichever is smaller (0 to disable).",
     "server/node/space_test.cc: AFullDiskIsAnAlarmBeforeItIsAFailure"},
    {"Fairlead", "fairlead-lease-checkpoint-interval", Kind::kDurationMs, field<&Options::fairlead_lease_checkpoint_interval_ms>,
     "Interval between lease checkpoints with the LeaseCheckpoint feature gate. A leader change extends a lease by at most about this long.",
     "e2e/interop/api/lease_test.sh: checkpoints"},
    {"Fairlead", "fairlead-compression", Kind::kString, field<&Options::fairlead_compression>,
     "Compression of new data files: zstd or none.", "e2e/cluster/compression_test.py: test_compression_flag"},
    {"Fairlead", "fairlead-log-io", Kind::kString, field<&Options::fairlead_log_io>,
     "I/O method for writing the Raft log: auto, uring or pwrite.", "e2e/interop/settings/flags_test.sh: fairlead-log-io"},
    {"Fairlead", "fairlead-console", Kind::kBool, field<&Options::fairlead_console>,
     "Serve the web console at /ui/ on the client URLs. With --enable-grpc-gateway=false, it is served only if this flag is set explicitly.",
     "e2e/console/http_test.py: test_flags_turn_the_console_off"},
    {"Fairlead", "fairlead-client-cert-allowed-cn", Kind::kString, field<&Options::fairlead_client_cert_allowed_cn>,
     "Comma-separated list of allowed common names for client certificates. etcd has this setting only in its configuration file, as client-transport-security.allowed-cn.",
     "e2e/swap/settings_test.py: test_allowed_names_of_clients_still_apply"},
    {"Fairlead", "fairlead-certificate-sign-in", Kind::kBool, field<&Options::fairlead_certificate_sign_in>,
     "Accept the common name of a client certificate as the user in the web console and the other HTTP endpoints that need one. Do not set it if a reverse proxy connects with a certificate.",
     "e2e/cluster/http_access_test.py: test_a_certificate_signs_in_only_on_request"},
    {"Fairlead", "fairlead-io-threads", Kind::kString, field<&Options::fairlead_io_threads>,
     "Number of threads for TLS, HTTP/2 and socket I/O, from 0 to 64. With auto, up to 4 depending on the CPU limit, and none below 3 CPUs.",
     "e2e/cluster/io_threads_test.py: test_the_default_on_two_cpus_is_no_thread"},
    {"Fairlead", "fairlead-memory-limit", Kind::kBytes, field<&Options::fairlead_memory_limit_bytes>,
     "Amount of memory from which the value cache and response buffers are sized, e.g. 2GiB (0 uses half of the cgroup or machine memory).",
     "e2e/interop/settings/flags_test.sh: fairlead-memory-limit"},
    {"Fairlead", "fairlead-skip-memory-check", Kind::kBool, field<&Options::fairlead_skip_memory_check>,
     "Start even if the data is estimated not to fit in the cgroup or machine memory.",
     "server/node/memory_test.cc: AMemberThatIsTooSmallExitsUnlessOverridden"},
    {"Fairlead", "fairlead-v2-quota-bytes", Kind::kBytes, field<&Options::fairlead_v2_quota_bytes>,
     "Reject writes that would grow the v2 store beyond this size. The entire v2 store is held in memory.",
     "e2e/interop/v2/v2_test.py: test_quota"},
    {"Fairlead", "fairlead-value-cache", Kind::kBytes, field<&Options::fairlead_value_cache_bytes>,
     "Size of the cache for recent values; other values are read from disk (0 uses a quarter of the memory limit, at most 64MiB, or 2GiB if prev_kv watchers need it).", "e2e/interop/settings/flags_test.sh: fairlead-value-cache"},
    {"Fairlead", "fairlead-checkpoint-tail", Kind::kBytes, field<&Options::fairlead_checkpoint_tail_bytes>,
     "Amount of applied data held in memory that triggers a checkpoint (a flush to the data files). A member with little memory flushes earlier.", "e2e/interop/settings/flags_test.sh: fairlead-checkpoint-tail"},
    {"Fairlead", "fairlead-snapshot-rate", Kind::kBytes, field<&Options::fairlead_snapshot_rate_bytes>,
     "Total rate limit, in bytes per second, for sending snapshots to peers (at least 1MiB).",
     "server/node/repair_test.cc: ASnapshotKeepsItsRate"},
    {"Fairlead", "fairlead-scrub-interval", Kind::kDurationMs, field<&Options::fairlead_scrub_interval_ms>,
     "Interval between passes of the scrubber, which reads all data files to detect corruption (0 to disable).",
     "e2e/interop/settings/flags_test.sh: fairlead-scrub-interval"},
    {"Fairlead", "fairlead-scrub-rate", Kind::kBytes, field<&Options::fairlead_scrub_rate_bytes>,
     "Read rate, in bytes per second, of the background scan for corrupt data files (at least 1MiB).",
     "server/node/repair_test.cc: TheScrubberReadsEveryByteAtItsRate"},
    {"Fairlead", "fairlead-gateway-legacy-errors", Kind::kBool, field<&Options::fairlead_gateway_legacy_errors>,
     "Add the 'error' field to error responses of the JSON gateway, as etcd 3.5 and earlier do.",
     "e2e/interop/api/gateway_test.py: test_legacy_errors"},
    {"Fairlead", "fairlead-log-segment", Kind::kBytes, field<&Options::fairlead_log_segment_bytes>,
     "Maximum size of a Raft log segment. Segment size grows with the write load.", "e2e/interop/settings/flags_test.sh: fairlead-log-segment"},
    {"Fairlead", "fairlead-commit-interval", Kind::kDurationMs, field<&Options::fairlead_commit_interval_ms>,
     "Longest time for which concurrent writes wait to share one Raft log write when a CPU or disk is busy (at most 50ms; 0 to disable).",
     "server/node/group_commit_test.cc: IndependentWritersShareOneSyncPerInterval"},
    {"Fairlead", "fairlead-detect-lost-leader", Kind::kBool, field<&Options::fairlead_detect_lost_leader>,
     "Hold an early election if the leader's machine acknowledges no data for two heartbeat intervals.",
     "e2e/interop/membership/lost_machine_test.py: test_the_flag_turns_it_off"},

    {"Other", "config-file", Kind::kString, field<&Options::config_file>,
     "Path to the server configuration file. Note that if a configuration file is provided, other command line flags and environment variables will be ignored.", "e2e/interop/settings/flags_test.sh: config-file"},
    {"Other", "version", Kind::kBool, field<&Options::show_version>, "Print the version and exit.", "e2e/interop/settings/flags_test.sh: version"},
    {"Other", "help", Kind::kBool, field<&Options::show_help>, "Print this text and exit.", "e2e/interop/settings/flags_test.sh: help"},
    {"Other", "fairlead-help-markdown", Kind::kBool, field<&Options::show_help_markdown>, "Print the flag reference as Markdown and exit.", "server/config/options_test.cc: ThePageInDocsIsTheTable"},
};

// etcd 3.5 called these experimental; a name with '=' is a gate of --feature-gates now.
const RenamedFlag kRenamed[] = {
    {"experimental-compact-hash-check-time", "compact-hash-check-time"},
    {"experimental-corrupt-check-time", "corrupt-check-time"},
    {"experimental-compaction-batch-limit", "compaction-batch-limit"},
    {"experimental-compaction-sleep-interval", "compaction-sleep-interval"},
    {"experimental-watch-progress-notify-interval", "watch-progress-notify-interval"},
    {"experimental-warning-apply-duration", "warning-apply-duration"},
    {"experimental-warning-unary-request-duration", "warning-unary-request-duration"},
    {"experimental-bootstrap-defrag-threshold-megabytes", "bootstrap-defrag-threshold-megabytes"},
    {"experimental-memory-mlock", "memory-mlock"},
    {"experimental-snapshot-catchup-entries", "snapshot-catchup-entries"},
    {"experimental-downgrade-check-time", "downgrade-check-time"},
    {"experimental-peer-skip-client-san-verification", "peer-skip-client-san-verification"},
    {"experimental-max-learners", "max-learners"},
    {"experimental-enable-distributed-tracing", "enable-distributed-tracing"},
    {"experimental-distributed-tracing-address", "distributed-tracing-address"},
    {"experimental-distributed-tracing-service-name", "distributed-tracing-service-name"},
    {"experimental-distributed-tracing-instance-id", "distributed-tracing-instance-id"},
    {"experimental-distributed-tracing-sampling-rate", "distributed-tracing-sampling-rate"},
    {"experimental-initial-corrupt-check", "feature-gates=InitialCorruptCheck"},
    {"experimental-compact-hash-check-enabled", "feature-gates=CompactHashCheck"},
    {"experimental-enable-lease-checkpoint", "feature-gates=LeaseCheckpoint"},
    {"experimental-enable-lease-checkpoint-persist", "feature-gates=LeaseCheckpointPersist"},
    {"experimental-txn-mode-write-with-shared-buffer", "feature-gates=TxnModeWriteWithSharedBuffer"},
    {"experimental-stop-grpc-service-on-defrag", "feature-gates=StopGRPCServiceOnDefrag"},
    {"experimental-set-member-localaddr", "feature-gates=SetMemberLocalAddr"},
};
// clang-format on

constexpr std::string_view kAncient[] = {"cluster-active-size",
                                         "cluster-remove-delay",
                                         "cluster-sync-interval",
                                         "config",
                                         "force",
                                         "max-result-buffer",
                                         "max-retry-attempts",
                                         "peer-heartbeat-interval",
                                         "peer-election-timeout",
                                         "retry-interval",
                                         "snapshot",
                                         "v",
                                         "vv"};

Status bad_value(const Flag& flag, std::string_view value, std::string_view expected) {
  return invalid_argument("invalid value \"" + std::string(value) + "\" for flag -" + flag.name + ": " +
                          std::string(expected));
}

}  // namespace

const std::vector<Flag>& all_flags() {
  static const std::vector<Flag> flags(std::begin(kFlags), std::end(kFlags));
  return flags;
}

const Flag* find_flag(std::string_view name) {
  if (name == "h") name = "help";
  for (const Flag& flag : all_flags())
    if (name == flag.name) return &flag;
  return nullptr;
}

const std::vector<RenamedFlag>& renamed_flags() {
  static const std::vector<RenamedFlag> renamed(std::begin(kRenamed), std::end(kRenamed));
  return renamed;
}

std::optional<std::string_view> renamed_flag(std::string_view old_name) {
  for (const RenamedFlag& r : kRenamed)
    if (old_name == r.old_name) return r.new_name;
  return std::nullopt;
}

bool is_ancient_flag(std::string_view name) {
  return std::find(std::begin(kAncient), std::end(kAncient), name) != std::end(kAncient);
}

std::string default_text(const Flag& flag) {
  if (!flag.field || *flag.default_text) return flag.default_text;
  Options defaults;
  void* value = flag.field(defaults);
  switch (flag.kind) {
    case Kind::kString:
      return *static_cast<std::string*>(value);
    case Kind::kBool:
      return *static_cast<bool*>(value) ? "true" : "false";
    case Kind::kInt:
    case Kind::kUint:
    case Kind::kSigned:
    case Kind::kBytes:
      return std::to_string(*static_cast<int64_t*>(value));
    case Kind::kDurationMs:
      return duration_text(*static_cast<int64_t*>(value));
  }
  return {};
}

namespace {

// What of the value's own form: kept where there is a field. The same parse decides whether it is the default.
struct Parsed {
  std::string text;
  bool truth = false;
  int64_t number = 0;
  bool operator==(const Parsed&) const = default;
};

Result<Parsed> parse(const Flag& flag, std::string_view value) {
  Parsed p;
  switch (flag.kind) {
    case Kind::kString:
      p.text = value;
      return p;
    case Kind::kBool:
      if (!parse_bool(value, p.truth)) return bad_value(flag, value, "expected true or false");
      return p;
    case Kind::kInt:
      if (!parse_integer(value, p.number) || p.number <= 0)
        return bad_value(flag, value, "expected a positive integer");
      return p;
    case Kind::kUint:
      if (!parse_integer(value, p.number) || p.number < 0)
        return bad_value(flag, value, "expected a non-negative integer");
      return p;
    case Kind::kSigned:
      if (!parse_integer(value, p.number)) return bad_value(flag, value, "expected an integer");
      return p;
    case Kind::kDurationMs:
      if (parse_duration_ms(value, p.number, std::string_view(flag.name).starts_with("fairlead-"))) return p;
      return bad_value(flag, value, "expected a duration such as 300ms, 5s or 1h30m");
    case Kind::kBytes:
      if (!parse_bytes(value, p.number)) return bad_value(flag, value, "expected a size such as 1048576, 64MiB or 2GiB");
      return p;
  }
  return p;
}

}  // namespace

Status assign(const Flag& flag, Options& options, std::string_view value) {
  ASSIGN_OR_RETURN(Parsed parsed, parse(flag, value));
  if (flag.state != FlagState::kWorks) {
    Result<Parsed> usual = parse(flag, default_text(flag));
    bool is_default = usual.is_ok() && *usual == parsed;
    std::string name = "--" + std::string(flag.name);
    if (flag.state == FlagState::kRefused && !is_default) return invalid_argument(name + " is not supported: " + flag.note);
    bool obeyed = is_default && flag.kind == Kind::kBool;
    if (flag.state == FlagState::kNotNeeded && !obeyed && !options.given.contains(flag.name))
      options.warnings.push_back(name + " has no effect in Fairlead: " + flag.note);
  }
  if (!flag.field) return {};
  void* target = flag.field(options);
  if (flag.kind == Kind::kString)
    *static_cast<std::string*>(target) = parsed.text;
  else if (flag.kind == Kind::kBool)
    *static_cast<bool*>(target) = parsed.truth;
  else
    *static_cast<int64_t*>(target) = parsed.number;
  return {};
}

std::string environment_name(std::string_view flag) {
  std::string out = "ETCD_";
  for (char c : flag) out.push_back(c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c))));
  return out;
}

}  // namespace fairlead::server
