// The part of the `faye` package that feeds use. It ships no types.

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'

export type Message = Record<string, unknown>

/** `request` is null for a message that this process made. */
type Hook = (
  message: Message,
  request: IncomingMessage | null,
  next: (message: Message) => void,
) => void

export interface Adapter {
  handle(request: IncomingMessage, response: ServerResponse): void
  handleUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void
  addExtension(extension: { incoming: Hook; outgoing: Hook }): void
  on(event: string, listener: (clientId: string, channel: string) => void): void
  close(): void
  /** Throws for invalid input, which the adapter would print to standard output. */
  _parseJSON(text: string): unknown
  readonly _server: { process(message: Message, request: null, done: () => void): void }
}

export interface Client {
  subscribe(channel: string, listener: (data: unknown) => void): PromiseLike<void>
  on(event: 'transport:down', listener: () => void): void
  disconnect(): unknown
}

export interface Faye {
  readonly NodeAdapter: new (options: {
    mount: string
    timeout: number
    ping: number
    maxLength: number
  }) => Adapter
  readonly Client: new (url: string) => Client
}

/** Loaded on demand. The release does not bundle it, because it loads files relative to its own path. */
export async function loadFaye(): Promise<Faye> {
  return ((await import('faye')) as unknown as { readonly default: Faye }).default
}
