// The errors for an address at which another port of tsq answers than the one that is needed.

import { get } from 'node:http'

import { type FoundPort, portOfInfo, wrongPortText } from '@tsq/protocol'

import { LookupError, PeerError } from '../errors.ts'
import type { Address } from './address.ts'

const PROBE_TIMEOUT_MS = 1_000
const MAX_INFO_LENGTH = 65_536

/** The address of an nsqd is not that of its TCP port. Calls fail at once, though connecting is still tried. */
export class WrongPortError extends PeerError {
  override readonly retryable = false

  constructor(address: string, found: FoundPort, textBefore = '') {
    const orLookupd = found.port === 'nsqlookupd HTTP' ? ', or give it as an nsqlookupd' : ''
    super(textBefore + wrongPortText(address, found, ['nsqd TCP']) + orLookupd, { address })
  }
}

/** Like {@link WrongPortError}, for the address of an nsqlookupd. */
export class WrongLookupdError extends LookupError {
  override readonly retryable = false

  constructor(address: string, found: FoundPort, status?: number) {
    super(wrongPortText(address, found, ['nsqlookupd HTTP']), { address, status })
  }
}

/** Asks a server that has responded in HTTP what it is. Undefined if it does not tell, like a proxy. */
export function identifyHttpPort(
  { host, port, path }: Address,
  signal: AbortSignal | undefined,
): Promise<FoundPort | undefined> {
  return new Promise((resolve) => {
    const target = path === undefined ? { host, port } : { socketPath: path }
    const request = get({ ...target, path: '/info', agent: false, signal }, (response) => {
      let body = ''
      response.setEncoding('utf8').on('error', () => {})
      response.on('data', (chunk: string) => {
        body += chunk
        if (body.length > MAX_INFO_LENGTH) request.destroy()
      })
      response.on('end', () => resolve(portOfInfo(response.statusCode ?? 0, body)))
    })
    const timer = setTimeout(() => request.destroy(), PROBE_TIMEOUT_MS)
    request.on('error', () => {})
    request.on('close', () => {
      clearTimeout(timer)
      // A complete response may emit its end after this event.
      setImmediate(resolve, undefined)
    })
  })
}
