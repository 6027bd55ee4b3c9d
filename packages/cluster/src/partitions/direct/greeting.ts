// Another nsqd opens a direct connection as a client would start TLS, so that packet analyzers recognize it as encrypted.
// These bytes are a format between releases.

import { encodeResponse } from '@tsq/protocol'

/** The body of its IDENTIFY. */
export const NODE_IDENTITY = Buffer.from(
  '{"client_id":"nsqd","feature_negotiation":true,"tls_v1":true,"tsq_node":1}',
)

/** The response, which the TLS handshake follows. */
export const NODE_ACCEPTED = encodeResponse('{"tls_v1":true,"tsq_node":1}')
