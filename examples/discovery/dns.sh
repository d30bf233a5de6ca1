#!/usr/bin/env bash
# dns.sh [PORT]: CoreDNS answers for SERVICE.example.internal with the live instances of instance.py.
#
#   dig @127.0.0.1 -p 1053 +short web.example.internal A      their addresses
#   dig @127.0.0.1 -p 1053 +short web.example.internal SRV    their ports too
#
# The plugin `etcd` reverses the name and reads the prefix /skydns/internal/example/web/ for each query.
# The usual mistake is a record without "ttl", or a cache in front that raises it. Resolvers then name a dead instance
# long after its key is gone. instance.py gives its records the TTL of its lease, so that takes at most two TTLs.
exec coredns -conf stdin <<END
example.internal:${1:-1053} {
  bind 127.0.0.1
  etcd {
    path /skydns
    endpoint http://${ENDPOINT:-localhost:2379}
  }
  loadbalance
  errors
}
END
