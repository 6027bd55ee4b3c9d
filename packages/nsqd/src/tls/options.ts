// The options for TLS and compression.

import {
  boolean,
  integer,
  isSpecificAddress,
  listenAddress,
  text,
  tlsOptions as sharedTlsOptions,
} from '@tsq/daemon'

const LISTENING = 'Listening'
const TLS = 'TLS'
const COMPRESSION = 'Compression'

export const tlsOptions = {
  httpsAddress: listenAddress({
    flag: 'https-address',
    restricts: isSpecificAddress,
    default: '0.0.0.0:4152',
    group: LISTENING,
    doc: 'address to listen on for HTTPS clients when --tls-cert is set; empty to disable',
  }),
  ...sharedTlsOptions,
  tlsRootCaFile: {
    ...sharedTlsOptions.tlsRootCaFile,
    doc: 'PEM file of CA certificates for verifying clients, auth servers, nsqlookupd and NATS; empty for the system trust store',
  },
  tlsKeyLog: text({
    flag: 'tls-keylog',
    default: '',
    group: TLS,
    doc: 'file to log the TLS session keys of TCP clients to, for tsq sniff and Wireshark. For debugging only: it allows decrypting the traffic',
  }),
  deflate: boolean({
    flag: 'deflate',
    default: true,
    group: COMPRESSION,
    doc: 'allow clients to negotiate deflate compression',
  }),
  maxDeflateLevel: integer({
    flag: 'max-deflate-level',
    default: 6,
    min: 1,
    max: 9,
    group: COMPRESSION,
    doc: 'maximum deflate level a client may negotiate; higher levels use more CPU',
  }),
  snappy: boolean({
    flag: 'snappy',
    default: true,
    group: COMPRESSION,
    doc: 'allow clients to negotiate snappy compression',
  }),
}
