// The protocols other than V2 that NSQ's daemons use: HTTP and nsqlookupd's V1.

import type { Layer } from '../reader.ts'
import { type HttpListener, httpLayers, isRequest, isResponse } from './http.ts'
import { isLookupResponse, isLookupCommand, type LookupListener, lookupLayers } from './lookup.ts'

type OtherListener = HttpListener & LookupListener

export interface OtherProtocol {
  readonly isRequest: (start: Buffer) => boolean
  readonly isResponse: (start: Buffer) => boolean
  /** Creates the readers for both sides. */
  readonly layers: (
    listener: OtherListener,
    maxBytes: number,
  ) => { readonly requests: Layer; readonly responses: Layer }
}

export const HTTP: OtherProtocol = { isRequest, isResponse, layers: httpLayers }

export const LOOKUP: OtherProtocol = {
  isRequest: isLookupCommand,
  isResponse: isLookupResponse,
  layers: lookupLayers,
}

/** Returns the protocol whose request these bytes could begin. */
export function otherProtocolOf(start: Buffer): OtherProtocol | undefined {
  return [HTTP, LOOKUP].find(({ isRequest: begins }) => begins(start))
}
