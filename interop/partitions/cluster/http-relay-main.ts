// The child process of an HttpRelay.

import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import type { HttpRequest, HttpResponse } from './http-relay.ts'

/** Each request has a new connection, because an idle one may not have survived a fault. */
function send({ url, method, body, timeoutMs }: HttpRequest): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    request(url, { method, agent: false, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      resolve(text(response).then((all) => ({ status: response.statusCode ?? 0, text: all })))
    })
      .on('error', reject)
      .end(body)
  })
}

process.on('message', ([id, received]: [number, HttpRequest]) => {
  void send(received)
    .catch((error: unknown): HttpResponse => ({ status: 0, text: String(error) }))
    .then((response) => process.send!([id, response]))
})
