// From flags to TLS: which addresses are served how, with which files, and what contradicts itself. Errors are etcd's
// texts where it has one.
//
// Threads: the loop, while starting; the provider of dial() later.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/config/options.h"
#include "server/io/real/workers.h"
#include "server/tls/handshakes.h"
#include "server/tls/net.h"

namespace fairlead::server {

// One address to listen on; the same one may be served with and without TLS.
struct ListenAt {
  std::string url;      // as given, for messages
  std::string address;  // as io::Net takes it
  bool tls = false;
  bool plain = false;
};
// Addresses given twice become one.
Result<std::vector<ListenAt>> listen_at(std::string_view flag, const std::string& urls);

// A certificate that signs itself, for these hosts, in `dir` (cert.pem, key.pem); what is there already is used again.
// Sets the files of `config`.
Status use_self_cert(const io::World& world, const std::string& dir, const std::vector<std::string>& hosts,
                     int64_t years, tls::Config& config);

class TlsSetup {
 public:
  // Makes the certificates of --auto-tls and --peer-auto-tls below the data directory, loads all files.
  // lookups: workers for name servers, which are asked for the names in members' certificates.
  static Result<std::unique_ptr<TlsSetup>> create(const io::World& world, io::Workers& lookups, const Options& options);

  bool client_given() const { return client_ != nullptr; }
  bool peer_given() const { return peer_ && !peer_->config().empty(); }
  const tls::Context* client() const { return client_.get(); }
  const tls::Context* peer() const { return peer_.get(); }

  tls::ListenOptions for_clients(const ListenAt& at);
  tls::ListenOptions for_metrics(const ListenAt& at);
  tls::ListenOptions for_peers(const ListenAt& at);
  // For dialing other members: --peer-* files, else none and the system's authorities.
  Result<tls::DialOptions> dial();
  // For a proxy's connections to client URLs: the files for clients, else as dial().
  Result<tls::DialOptions> dial_client_urls(const Options& options);

 private:
  TlsSetup(const io::World& world, io::Workers& lookups) : world_(world), lookups_(lookups) {}
  Status check_urls(const Options& options);
  Status self_cert(const Options& options, const std::string& folder, const std::vector<std::string>& urls,
                   tls::Config& config);
  std::shared_ptr<tls::Gate> gate();
  tls::ListenOptions listen(const std::shared_ptr<tls::Context>& context, const ListenAt& at);

  io::World world_;
  io::Workers& lookups_;
  std::unique_ptr<io::RealWorkers> workers_;  // one thread for handshakes: theirs never wait behind a disk
  std::shared_ptr<tls::Gate> gate_;
  std::shared_ptr<tls::Context> client_, peer_;
  bool peer_checks_address_ = true;
};

}  // namespace fairlead::server
