// The child process of an HttpRelay.

import { request } from 'node:http'
import { text } from 'node:stream/consumers'

import type { HttpRequest, HttpResponse } from '../daemons/send-http.ts'

const TIMEOUT_MS = 60_000

/** Each request has a new connection, because an idle one may not have survived a fault. */
function send({ url, method, body }: HttpRequest): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    request(url, { method, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      resolve(text(response).then((all) => ({ status: response.statusCode ?? 0, text: all })))
    })
      .on('error', reject)
      .end(body ?? undefined)
  })
}

process.on('message', ([id, received]: [number, HttpRequest]) => {
  void send(received)
    .catch(String)
    .then((outcome) => process.send!([id, outcome]))
})
process.on('disconnect', () => process.exit())
