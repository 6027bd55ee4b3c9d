// The files that a fleet's nodes name in their options. They stay where they are, so that whatever renews them goes on working.

/** The options that name a file which nsqd goes on reading. */
export const FILE_KEYS = [
  'tls_cert',
  'tls_key',
  'tls_root_ca_file',
  'lookupd_tls_root_ca_file',
  'lookupd_tls_cert',
  'lookupd_tls_key',
]
/** The install script writes these while the former nsqd still runs. */
export const CLUSTER_FILES = ['ca.pem', 'host.pem', 'host.key', 'nats.conf'].map(
  (name) => `/etc/nsqd/${name}`,
)
/** The unit and the install script take such a path or user as it is. */
export const PLAIN_WORD = /^[\w./-]+$/
/** nsqd's unit hides these folders from it, or systemd fills them only for the former unit. */
const HIDDEN_PATH = /^\/(?:$|(?:home|root|tmp|var\/tmp|run\/credentials)(?:\/|$))/

export function isUsablePath(file: string): boolean {
  return PLAIN_WORD.test(file) && !HIDDEN_PATH.test(file)
}
