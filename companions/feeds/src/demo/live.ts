// Subscribes to a user's feeds with Faye's client, and relays what arrives to the page as server-sent events.

import type { ServerResponse } from 'node:http'

import { HttpError, HttpStream } from '@tsq/daemon'

import { type Client, loadFaye } from '../realtime/faye.ts'
import type { LiveEvent } from './api.ts'

const MAX_STREAMS = 50

interface RealtimeMessage {
  readonly new: readonly {
    readonly actor: string | { readonly id: string }
    readonly verb: LiveEvent['verb']
  }[]
}

export class LiveStreams {
  readonly #responses = new Set<ServerResponse>()

  async open(realtimeUrl: string, person: string): Promise<HttpStream> {
    const faye = await loadFaye()
    if (this.#responses.size >= MAX_STREAMS) throw new HttpError(503, 'TOO_MANY_STREAMS')
    return new HttpStream({
      contentType: 'text/event-stream',
      headers: { 'Cache-Control': 'no-store' },
      begin: (response) => this.#relay(new faye.Client(realtimeUrl), person, response),
    })
  }

  close(): void {
    for (const response of this.#responses) response.end()
  }

  #relay(client: Client, person: string, response: ServerResponse): void {
    const forward = (message: unknown): void => {
      for (const { actor, verb } of (message as RealtimeMessage).new) {
        const event: LiveEvent = { actor: typeof actor === 'string' ? actor : actor.id, verb }
        // The browser reconnects after a stream was closed for falling behind.
        if (response.writableNeedDrain) response.destroy()
        else if (!response.writableEnded) response.write(`data: ${JSON.stringify(event)}\n\n`)
      }
    }
    for (const group of ['timeline', 'notification'])
      void client.subscribe(`/site-demo-feed-${group}${person}`, forward)
    // After a restart, realtime may have another port.
    client.on('transport:down', () => response.end())
    this.#responses.add(response)
    response.once('close', () => {
      this.#responses.delete(response)
      client.disconnect()
    })
  }
}
