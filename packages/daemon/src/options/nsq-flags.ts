// The flags of NSQ 1.3.0's daemons. NSQ ignores a configuration key in the spelling of a flag, whatever its value, so a
// file that works there must not stop tsq.

const COMMON = 'http-address log-level log-prefix verbose'
const HTTP_CLIENT = 'http-client-connect-timeout http-client-request-timeout'

const FLAGS: Readonly<Record<string, string>> = {
  nsqd: `${COMMON} ${HTTP_CLIENT} auth-http-address broadcast-address broadcast-http-port broadcast-tcp-port data-path
    deflate e2e-processing-latency-percentile e2e-processing-latency-window-time https-address lookupd-tcp-address
    max-body-size max-bytes-per-file max-channel-consumers max-deflate-level max-heartbeat-interval max-msg-size
    max-msg-timeout max-output-buffer-size max-output-buffer-timeout max-rdy-count max-req-timeout mem-queue-size
    min-output-buffer-timeout msg-timeout node-id output-buffer-timeout queue-scan-selection-count
    queue-scan-worker-pool-max snappy statsd-address statsd-exclude-ephemeral statsd-interval statsd-mem-stats
    statsd-prefix statsd-udp-packet-size sync-every sync-timeout tcp-address tls-cert tls-client-auth-policy tls-key
    tls-min-version tls-required tls-root-ca-file worker-id`,
  nsqlookupd: `${COMMON} broadcast-address inactive-producer-timeout tcp-address tombstone-lifetime`,
  nsqadmin: `${COMMON} ${HTTP_CLIENT} acl-http-header admin-user allow-config-from-cidr base-path dev-static-dir
    graphite-url http-client-tls-cert http-client-tls-insecure-skip-verify http-client-tls-key
    http-client-tls-root-ca-file lookupd-http-address notification-http-endpoint nsqd-http-address proxy-graphite
    statsd-counter-format statsd-gauge-format statsd-interval statsd-prefix`,
}

export function isNsqFlag(program: string, flag: string): boolean {
  return FLAGS[program]?.split(/\s+/).includes(flag) === true
}
