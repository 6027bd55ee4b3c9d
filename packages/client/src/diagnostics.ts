// Hooks for tracing, on node:diagnostics_channel. Without subscribers they cost nothing.

import { channel } from 'node:diagnostics_channel'

/** `{ address, server }`: a handshake is done. */
export const connectChannel = channel('tsq:client:connect')
/** `{ address, error }`: a connection was closed; there is no error when this side closed it. */
export const disconnectChannel = channel('tsq:client:disconnect')
/**
 * `{ address, topic, bodies, promise }`: a publish was accepted; the promise settles with nsqd's
 * response.
 */
export const publishChannel = channel('tsq:client:publish')
/** `{ message }`: a message is passed to a handler. */
export const messageStartChannel = channel('tsq:client:message:start')
/** `{ message, error }`: the handler has ended. */
export const messageEndChannel = channel('tsq:client:message:end')
