// Runs the image with `podman run`.

import assert from 'node:assert/strict'
import { chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { TEST_CERT, TEST_KEY } from '@tsq/testing'

import { prepareOrSkip } from '../../skip.ts'
import { tsqImage } from '../images.ts'
import { Engine } from './engine.ts'

const PORT = '--publish=127.0.0.1:4151:4151'
const NSQD = 'http://127.0.0.1:4151'
const ENDED_BY_SIGTERM = 143

async function startHealthy(engine: Engine, ...args: readonly string[]): Promise<string> {
  const id = await engine.podman('run', '--detach', ...args)
  await engine.shows(() => engine.health(id), /^healthy/)
  return id
}

async function stop(engine: Engine, id: string): Promise<number> {
  await engine.podman('stop', '--time=60', id)
  return (await engine.state(id)).ExitCode
}

function post(engine: Engine, route: string, body = ''): Promise<string> {
  return engine.run('curl', '-sS', '--fail-with-body', '--data-binary', body, NSQD + route)
}

const SCENARIOS: Record<string, (engine: Engine) => Promise<void>> = {
  async 'each daemon is healthy on a read-only root without capabilities, and stops with 0'(
    engine,
  ) {
    const strict = ['--read-only', '--read-only-tmpfs=false', '--cap-drop=all']
    for (const command of [[], ['/nsqlookupd'], ['nsqadmin', '--nsqd-http-address=127.0.0.1:1']]) {
      const id = await startHealthy(engine, ...strict, 'tsq', ...command)
      assert.equal(await stop(engine, id), 0)
    }
  },

  async 'nsqd is healthy under --tls-required'(engine) {
    const file = join(engine.folder, 'tls.pem')
    writeFileSync(file, TEST_CERT + TEST_KEY, { mode: 0o644 })
    const flags = ['--tls-cert=/tls.pem', '--tls-key=/tls.pem', '--tls-required']
    await startHealthy(engine, `--volume=${file}:/tls.pem:ro`, 'tsq', 'nsqd', ...flags)
  },

  async 'SIGUSR1 drains nsqd, which is unhealthy meanwhile and says why'(engine) {
    const id = await startHealthy(engine, PORT, 'tsq')
    await post(engine, '/pub?topic=orders', 'order 1')
    await engine.podman('kill', '--signal=USR1', id)
    await engine.shows(() => engine.health(id), /^unhealthy: 4151\/ping: 503 NOK - draining/)
    await post(engine, '/topic/empty?topic=orders')
    assert.equal(await engine.podman('wait', id), '0')
  },

  async 'SIGTERM ends a command that has not installed a handler'(engine) {
    // The preloaded module holds nsqd at the moment before its own code runs.
    const slowStart = `--import=data:text/javascript,console.log('loading');await(new(Promise)(()=>setInterval(Date,1e3)))`
    const loading = await engine.podman('run', '-d', `--env=NODE_OPTIONS=${slowStart}`, 'tsq')
    await engine.shows(['podman', 'logs', loading], /loading/)
    assert.equal(await stop(engine, loading), ENDED_BY_SIGTERM)

    const reading = await engine.podman('run', '-d', '-i', 'tsq', 'tsq', 'hash-password')
    await engine.shows(['podman', 'top', reading], /node .*hash-password/)
    assert.equal(await stop(engine, reading), ENDED_BY_SIGTERM)
  },

  async "a volume of root's is refused with the remedy, which works"(engine) {
    const folder = join(engine.folder, 'data')
    mkdirSync(folder, { mode: 0o755 })
    const volume = `--volume=${folder}:/data`
    const { code, stderr } = await engine.attempt('podman', 'run', volume, 'tsq')
    assert.equal(code, 1)
    assert.match(stderr, /\/data is not writable .* belongs to user 0, .* chown -R 1000/)
    chownSync(folder, 1000, 0)
    await startHealthy(engine, volume, 'tsq')
  },

  async 'a second container is kept off a volume, until the first is killed'(engine) {
    const first = await startHealthy(engine, '--volume=shared:/data', 'tsq')
    const { code, stderr } = await engine.attempt('podman', 'run', '--volume=shared:/data', 'tsq')
    assert.equal(code, 1)
    assert.match(stderr, /failed to lock data-path/)
    await engine.podman('kill', first)
    await startHealthy(engine, '--volume=shared:/data', 'tsq')
  },

  async 'a backlog of 600 MB passes through nsqd within 256 MiB of memory'(engine) {
    const id = await startHealthy(engine, PORT, '--memory=256m', '--memory-swap=256m', 'tsq')
    const batch = join(engine.folder, 'batch')
    writeFileSync(batch, `${'x'.repeat(9_999)}\n`.repeat(400))
    await post(engine, '/topic/create?topic=orders')
    await post(engine, '/channel/create?topic=orders&channel=billing')
    // curl repeats the request for each number in brackets.
    assert.equal(await post(engine, '/mpub?topic=orders#[1-150]', `@${batch}`), 'OK'.repeat(150))
    assert.match(await engine.health(id), /^healthy/)
    const tail = 'tsq tail --nsqd-tcp-address=127.0.0.1:4150 --channel=billing -n 60000 orders'
    const consumer = [`--network=container:${id}`, 'tsq', 'sh', '-c', `${tail} | wc --bytes`]
    assert.equal(await engine.podman('run', '--rm', ...consumer), '600000000')
    assert.equal(await stop(engine, id), 0)

    // The limit is enforced here: a process that needs more is killed.
    const greedy = [
      '--memory=256m',
      '--memory-swap=256m',
      'tsq',
      'node',
      '-e',
      'Buffer.alloc(4e8, 1)',
    ]
    assert.equal((await engine.attempt('podman', 'run', ...greedy)).code, 137)
  },
}

test('the image', async (t) => {
  await using engine = await prepareOrSkip(t, async () => Engine.start({ tsq: await tsqImage() }))
  if (engine === undefined) return
  for (const [name, steps] of Object.entries(SCENARIOS)) {
    await t.test(name, () => engine.scenario(() => steps(engine)))
  }
})
