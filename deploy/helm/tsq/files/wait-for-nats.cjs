// Waits until every NATS server is healthy. Arguments: the headless service, then each server's monitoring address.

const { lookup } = require('node:dns/promises')
const events = require('node:events')
const { get } = require('node:http')
const { text: textOf } = require('node:stream/consumers')
const { setTimeout: sleep } = require('node:timers/promises')

const POLL_MS = 2_000
const REQUEST_TIMEOUT_MS = 5_000
const [service, ...servers] = process.argv.slice(1)

async function problemOf(server) {
  try {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
    const [response] = await events.once(
      get(`http://${server}/healthz`, { signal }).on('error', () => {}),
      'response',
    )
    const text = await textOf(response)
    return response.statusCode === 200 ? [] : [`${server}: ${text.trim()}`]
  } catch (error) {
    return [`${server}: ${(error.cause ?? error).message}`]
  }
}

/** False for the upgrade that turns replication on, or that repairs pods of which none could be scheduled. */
function hasPods() {
  return lookup(service).then(
    () => true,
    (error) => error.code !== 'ENOTFOUND',
  )
}

async function main() {
  while (await hasPods()) {
    const problems = (await Promise.all(servers.map(problemOf))).flat()
    if (problems.length === 0) return
    console.log('waiting for NATS, since restarting another server would lose the quorum')
    console.log(problems.join('\n'))
    await sleep(POLL_MS)
  }
}

void main()
