# An image of the archive that `npm run release` writes here:
#   npm run release && docker build -t kvorum .
#   docker run -p 2379:2379 -v kvorum:/var/lib/kvorum kvorum

# The binaries need glibc 2.34 or later and libstdc++, which this has.
FROM debian:bookworm-slim

# Unpacked by ADD.
ADD kvorum-*-linux-*.tar.gz /opt/
COPY packaging/container-start packaging/container-health /usr/local/bin/
RUN cd /usr/local/bin \
  && set -- /opt/kvorum-* \
  && { [ $# = 1 ] || { echo "keep one archive beside the Dockerfile, not those of $*"; false; }; } \
  && for command in kvorum kvorumctl kvorumutl; do ln -s "$1/$command" $command; done \
  && groupadd --gid 2379 kvorum \
  && useradd --uid 2379 --gid 2379 --home-dir /var/lib/kvorum --no-create-home kvorum \
  && install --directory --owner kvorum --group kvorum --mode 700 /var/lib/kvorum

# By number: Kubernetes refuses a name under runAsNonRoot.
USER 2379:2379
WORKDIR /var/lib/kvorum
VOLUME /var/lib/kvorum
EXPOSE 2379 2380
HEALTHCHECK --start-period=30s --timeout=5s CMD ["container-health"]
ENTRYPOINT ["container-start"]
