// Serves the page that exports the orders. Any number of these may run, apart from the workers.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'

import { close, db, orderExports } from './shared.js'

const page = readFileSync(new URL('export.html', import.meta.url))

async function route({ method, url }, response) {
  const [, id, action] = /^\/exports\/([\w-]+)\/(\w+)$/.exec(url) ?? []
  switch (`${method} ${action ?? url}`) {
    case 'GET /':
      return response.setHeader('Content-Type', 'text/html; charset=utf-8').end(page)
    case 'POST /exports':
      return response.end((await orderExports.add({}, { id: randomUUID() })).id)
    case 'GET events':
      return sendEvents(id, response)
    case 'POST cancel':
      return response.end(await orderExports.cancel(id, { running: true }))
    case 'GET file':
      return sendFile(id, response)
    default:
      return response.writeHead(404).end()
  }
}

async function sendEvents(id, response) {
  // Without the signal, the watch would outlast the browser until the job has ended.
  const leaving = new AbortController()
  const { signal } = leaving
  response.on('close', () => leaving.abort())
  response.writeHead(200, { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store' })
  const send = (event) => response.write(`data: ${JSON.stringify(event)}\n\n`)
  try {
    for await (const { state, attempts, progress, stopping, result } of orderExports.watch(id, {
      signal,
    })) {
      // A slow browser skips to the latest change.
      if (!send({ state, attempts, progress, stopping, result }))
        await once(response, 'drain', { signal })
    }
  } catch (error) {
    if (error.name === 'AbortError') console.log(`stopped watching export ${id}`)
    else if (error.reason === 'not_found') send({ state: 'not_found' })
    else throw error
  }
  response.end()
}

async function sendFile(id, response) {
  const { rows } = await db.query('SELECT content FROM exports WHERE id = $1', [id])
  if (rows.length === 0) return response.writeHead(404).end()
  response.setHeader('Content-Disposition', 'attachment; filename="orders.jsonl"')
  return response.setHeader('Content-Type', 'application/jsonl').end(rows[0].content)
}

const server = createServer((request, response) => {
  route(request, response).catch((error) => {
    console.warn(error.message)
    // After an event stream has ended, the browser opens it again.
    response.statusCode = 500
    response.end()
  })
})
await once(server.listen(Number(process.env.PORT ?? 8080), '127.0.0.1'), 'listening')
console.log(`open http://127.0.0.1:${server.address().port}/`)

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => server.close(() => void close()).closeAllConnections())
