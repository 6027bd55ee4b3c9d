import type { IncomingMessage } from 'node:http'

import type { HttpResponse } from '../client/client.ts'
import { HttpError } from '../http-error.ts'
import { errorReply, HttpReply, replyOf } from '../reply.ts'
import { HttpRequest } from '../request.ts'
import { type Route, RouteTable } from './routes.ts'

const tables = new WeakMap<readonly Route[], RouteTable>()

/**
 * Runs a request in this process, without a server. Guards do not run, and the route must not use the socket.
 *
 * @param routes must not change between calls.
 * @param prepare gets the request before the route does.
 */
export async function callRoute(
  routes: readonly Route[],
  method: string,
  url: string,
  body = '',
  prepare?: (request: HttpRequest) => void,
): Promise<HttpResponse> {
  try {
    if (!tables.has(routes)) tables.set(routes, new RouteTable(routes))
    const found = tables.get(routes)!.find(method, url)
    if (found === undefined) throw new HttpError(404, 'NOT_FOUND')
    const raw = { method, url, headers: {} } as IncomingMessage
    const request = new HttpRequest(raw, found.params, Buffer.from(body))
    prepare?.(request)
    const reply = replyOf(await found.route.handle(request))
    if (reply instanceof HttpReply) return responseOf(reply)
    throw new TypeError(`${method} ${url} streams its response`)
  } catch (error) {
    if (!(error instanceof HttpError)) throw error
    return responseOf(errorReply(error.status, error.message, { detail: error.detail }))
  }
}

function responseOf({ status, body }: HttpReply): HttpResponse {
  return { status, text: typeof body === 'string' ? body : Buffer.from(body).toString() }
}
