// Serves the built site on this machine, as a static host would: node preview.js [port]. Port 0 picks a free one.

import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import path from 'node:path'

import sirv from 'sirv'

const folder = path.join(import.meta.dirname, 'dist/www')
const notFound = readFileSync(path.join(folder, '404.html'))
const serve = sirv(folder, {
  dev: true,
  onNoMatch(_request, response) {
    response.writeHead(404, { 'content-type': 'text/html; charset=utf-8' }).end(notFound)
  },
})
const server = createServer(serve).listen(Number(process.argv[2] ?? 4173), '127.0.0.1', () => {
  console.log(`The manual is at http://127.0.0.1:${server.address().port}/`)
})
