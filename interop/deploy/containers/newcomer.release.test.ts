// A newcomer's way with Compose: the manual's examples on the host against one node, and then the guide to growing.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'

import { repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'
import { composeCommand, composeMissing } from '../compose.ts'
import { natsImage, prometheusImage, tsqImage } from '../images.ts'
import { Engine } from './engine.ts'
import { guide } from './machines/site.ts'
import { followManual } from './manual.ts'
import { Project } from './project.ts'

const UP = [
  'curl',
  '-s',
  '--data-urlencode',
  'query=sum(up{job="nsqd"})',
  'http://127.0.0.1:9090/api/v1/query',
]
/** Podman leaves the timing of health checks to systemd. */
const HEALTH_CHECKS = `while sleep 1; do
  podman ps --quiet --filter=health=starting | xargs -r -n1 podman healthcheck run || true
done &>/dev/null &
trap "kill $!" EXIT`

test(
  'the manual works against single.yaml, which then grows',
  { skip: composeMissing() },
  async (t) => {
    await using engine = await prepareOrSkip(t, async () => {
      const [nats, prometheus] = [await natsImage(), await prometheusImage()]
      return Engine.start({
        tsq: await tsqImage(),
        [nats.name]: nats,
        [prometheus.name]: prometheus,
      })
    })
    if (engine === undefined) return
    await engine.scenario(async () => {
      await new Project(engine, 'single.yaml', 'tsq').up()
      await followManual(engine, `node ${join(repositoryFolder, 'dist/tsq/bin/tsq.js')}`)
      await engine.shows(UP, /,"1"]/)

      const steps = guide('bash', 'growing').find((block) => block.includes('docker compose'))
      assert.ok(steps)
      const compose = composeCommand('').slice(0, -2).join(' ')
      const script = `cd "$0"\n${HEALTH_CHECKS}\n${steps.replaceAll('docker compose', compose)}`
      await engine.run('bash', '-ec', script, repositoryFolder)
      await engine.shows(UP, /,"3"]/)
    })
  },
)
