#!/usr/bin/env bash
# dns.sh [PORT]: runs CoreDNS, which resolves SERVICE.example.internal to the live instances of instance.py.
#
#   dig @127.0.0.1 -p 1053 +short web.example.internal A      their addresses
#   dig @127.0.0.1 -p 1053 +short web.example.internal SRV    their ports too
#
# The plugin `etcd` reverses the name and reads the prefix /skydns/internal/example/web/ for each query.
# The usual mistake is a record without "ttl", or a cache that raises it. Resolvers then return a dead instance long
# after its key is deleted. instance.py sets the record TTL to the lease TTL, which limits the delay to two TTLs.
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
