// publisher.js <URL> <prefix>: publishes numbered messages until one is not acknowledged or standard input ends.
// Prints those that were acknowledged.

import { setTimeout as sleep } from 'node:timers/promises'

const [url = '', prefix] = process.argv.slice(2)
process.stdin.resume()
for (let i = 0; !process.stdin.readableEnded; i++) {
  const body = `${prefix} ${i}`
  const reply = await fetch(url, { method: 'POST', body, signal: AbortSignal.timeout(30_000) })
    .then((response) => response.text())
    .catch((error: Error) => `${error.message}: ${(error.cause as Error | undefined)?.message}`)
  if (reply !== 'OK') {
    console.error(reply)
    break
  }
  console.log(body)
  await sleep(10)
}
process.stdin.destroy()
