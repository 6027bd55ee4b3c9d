// Runs the guide's command against three servers.

import type { ServerResponse } from 'node:http'

import { JSON_TYPE, replay, serve } from '../http/support.ts'

/** Makes the handler of one server. The target is server 0. */
export type Service = (server: number) => (url: string, response: ServerResponse) => unknown

export const json = (value: unknown) => ({
  response: { headers: JSON_TYPE, body: JSON.stringify(value) },
})
export const send = (response: ServerResponse, value: unknown, status = 200) =>
  response.writeHead(status, JSON_TYPE.flat()).end(JSON.stringify(value))

export async function gate(lines: readonly object[], service: Service, ...flags: string[]) {
  const start = (server: number) => {
    const handle = service(server)
    return serve(({ url }, response) => handle(url!, response))
  }
  using target = await start(0)
  using first = await start(1)
  using second = await start(2)
  return await replay(
    lines,
    target.to,
    `--baseline=http://${first.address}`,
    `--second-baseline=http://${second.address}`,
    ...'--speed=max --correlate --compare-header=all --strict'.split(' '),
    ...flags,
  )
}
