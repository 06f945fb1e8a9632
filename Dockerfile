# Images of the archive that `npm run release` writes here:
#   npm run release && docker build -t kvorum .
#   docker run -p 2379:2379 -v kvorum:/var/lib/kvorum kvorum
# The target `etcd` replaces etcd's own image:
#   docker build --target etcd -t etcd:3.7.5-kvorum.1 .

# The binaries need glibc 2.34 or later and libstdc++, which this has. Node also needs libatomic.
FROM debian:bookworm-slim AS commands
RUN apt-get update \
  && apt-get install --yes --no-install-recommends libatomic1 \
  && rm -r /var/lib/apt/lists

# Unpacked by ADD.
ADD kvorum-*-linux-*.tar.gz /opt/
RUN set -- /opt/kvorum-* \
  && { [ $# = 1 ] || { echo "keep one archive beside the Dockerfile, not those of $*"; false; }; } \
  && ln -s "$1/kvorum" "$1/kvorumctl" "$1/kvorumutl" "$1"/etcd-bin/* /usr/local/bin/

# As etcd's Dockerfile: root, no entry point, no volume, no health check.
FROM commands AS etcd
WORKDIR /var/etcd/
WORKDIR /var/lib/etcd/
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]

# The last stage is the default target.
FROM commands AS kvorum
COPY packaging/container-start packaging/container-health /usr/local/bin/
RUN groupadd --gid 2379 kvorum \
  && useradd --uid 2379 --gid 2379 --home-dir /var/lib/kvorum --no-create-home kvorum \
  && install --directory --owner kvorum --group kvorum --mode 700 /var/lib/kvorum

# By number: Kubernetes refuses a name under runAsNonRoot.
USER 2379:2379
WORKDIR /var/lib/kvorum
VOLUME /var/lib/kvorum
EXPOSE 2379 2380
HEALTHCHECK --start-period=60s --timeout=5s CMD ["container-health"]
ENTRYPOINT ["container-start"]
