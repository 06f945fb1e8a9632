# Three members on one machine, for development:
#   npm run release && docker build -t kvorum .
#   docker compose -f packaging/compose.yaml up --wait
#   kvorumctl --endpoints 127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 endpoint status
#
# There is no TLS and no authentication, so the ports are published on loopback only. For TLS, mount
# a certificate for kvorum-1, kvorum-2, kvorum-3 and 127.0.0.1 that user 2379 can read, add the
# TLS variables of statefulset.yaml, and write https in every URL below.
name: kvorum

# The image sets the listen URLs, the data directory and a health check on /readyz.
x-member: &member
  image: kvorum
  pull_policy: never
  restart: unless-stopped
  # A graceful stop takes at most 23 seconds.
  stop_grace_period: 30s

# A member with an empty volume joins these members, takes its former place, or founds the cluster.
# Founding takes about 35 seconds, because DNS caches may hide these names from a running member.
x-cluster: &cluster
  KVORUM_JOIN: http://kvorum-1:2380,http://kvorum-2:2380,http://kvorum-3:2380
  ETCD_AUTO_COMPACTION_MODE: space

services:
  kvorum-1:
    <<: *member
    environment:
      <<: *cluster
      ETCD_NAME: kvorum-1
      ETCD_ADVERTISE_CLIENT_URLS: http://kvorum-1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://kvorum-1:2380
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["kvorum-1:/var/lib/kvorum"]

  kvorum-2:
    <<: *member
    environment:
      <<: *cluster
      ETCD_NAME: kvorum-2
      ETCD_ADVERTISE_CLIENT_URLS: http://kvorum-2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://kvorum-2:2380
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["kvorum-2:/var/lib/kvorum"]

  kvorum-3:
    <<: *member
    environment:
      <<: *cluster
      ETCD_NAME: kvorum-3
      ETCD_ADVERTISE_CLIENT_URLS: http://kvorum-3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://kvorum-3:2380
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["kvorum-3:/var/lib/kvorum"]

volumes:
  kvorum-1:
  kvorum-2:
  kvorum-3:
