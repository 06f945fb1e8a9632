# A member of a production cluster; see docs/operations/production.md. Replace the words between
# @ signs. docs/reference/flags.md has all keys.
name: "@NAME@"
data-dir: /var/lib/kvorum/data

listen-client-urls: https://@ADDRESS@:2379
advertise-client-urls: https://@ADDRESS@:2379
listen-peer-urls: https://@ADDRESS@:2380
initial-advertise-peer-urls: https://@ADDRESS@:2380
# The peer URLs of all members. Update the list when you retire one of its hosts.
join: "@JOIN@"
# Metrics and probes need no certificate.
listen-metrics-urls: http://@ADDRESS@:2381

client-transport-security:
  cert-file: /etc/kvorum/cert.pem
  key-file: /etc/kvorum/key.pem
  trusted-ca-file: /etc/kvorum/ca.pem
  client-cert-auth: true
peer-transport-security:
  cert-file: /etc/kvorum/cert.pem
  key-file: /etc/kvorum/key.pem
  trusted-ca-file: /etc/kvorum/ca.pem
  client-cert-auth: true
  # Clients have the same CA, and must not pass for members. Give no user this name.
  allowed-cn: [member]

# Keeps as many past revisions as fit into the quota.
auto-compaction-mode: space
# As kubeadm sets it. It keeps an API server's idle watches ahead of compactions.
watch-progress-notify-interval: 5s

# Or s3://BUCKET/PREFIX.
backup-url: file:///mnt/backup
backup-key-file: /etc/kvorum/backup.key

limits-file: /etc/kvorum/limits.yaml
