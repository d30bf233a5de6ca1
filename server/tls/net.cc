#include "server/tls/net.h"

namespace fairlead::tls {

std::unique_ptr<io::Stream> Net::connect(const std::string& address) {
  if (!address.starts_with(kTlsAddressPrefix)) return below_.connect(address);
  Result<DialOptions> dial = dial_();
  if (!dial.is_ok()) return below_.connect(address);  // an invalid address yields a failed stream
  std::string below = address.substr(kTlsAddressPrefix.size());
  return Stream::client(loop_, below_.connect(below), dial->context, dial->gate, host_of_address(below));
}

std::unique_ptr<io::Stream> connect_http1(io::Loop& loop, io::Net& net, const std::string& address,
                                          const DialOptions& dial) {
  if (!address.starts_with(kTlsAddressPrefix)) return net.connect(address);
  std::string below = address.substr(kTlsAddressPrefix.size());
  return Stream::client(loop, net.connect(below), dial.context, dial.gate, host_of_address(below), kHttp1);
}

std::string authority_of(std::string_view address) {
  if (address.starts_with(kTlsAddressPrefix)) address.remove_prefix(kTlsAddressPrefix.size());
  return std::string(address.starts_with("unix:") ? "localhost" : address);
}

}  // namespace fairlead::tls
