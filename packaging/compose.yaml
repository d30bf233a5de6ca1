# A three-member test cluster on one machine. It needs only Docker. Omit --build to use an image loaded from `./dev image`.
#   docker compose -f packaging/compose.yaml up -d --build
#   docker compose -f packaging/compose.yaml exec m1 fairleadctl status
#   docker compose -f packaging/compose.yaml down        (with -v: deletes the data, too)
name: fairlead

x-member: &member
  image: localhost/fairlead:dev
  pull_policy: never
  restart: unless-stopped
  environment:
    ETCD_INITIAL_CLUSTER: m1=http://m1:2380,m2=http://m2:2380,m3=http://m3:2380

services:
  m1:
    <<: *member
    build: {context: .., target: server}  # All members use this image.
    hostname: m1
    command: --name=m1 --initial-advertise-peer-urls=http://m1:2380 --advertise-client-urls=http://m1:2379
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["m1:/var/lib/fairlead"]
  m2:
    <<: *member
    hostname: m2
    command: --name=m2 --initial-advertise-peer-urls=http://m2:2380 --advertise-client-urls=http://m2:2379
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["m2:/var/lib/fairlead"]
  m3:
    <<: *member
    hostname: m3
    command: --name=m3 --initial-advertise-peer-urls=http://m3:2380 --advertise-client-urls=http://m3:2379
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["m3:/var/lib/fairlead"]

volumes:
  m1:
  m2:
  m3:
