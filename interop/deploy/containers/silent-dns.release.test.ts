// nats-server does not exit while it looks up the name of another server, and it cannot cancel that lookup.

import { test } from 'node:test'

import { prepareOrSkip } from '../../skip.ts'
import { composeMissing } from '../compose.ts'
import { natsImage } from '../images.ts'
import { Engine } from './engine.ts'
import { Project } from './project.ts'

const SERVERS = ['nats-1', 'nats-2', 'nats-3']

async function stopDuringLookups(engine: Engine): Promise<void> {
  const project = new Project(engine, 'replicated.yaml', 'tsq-replicated')
  await project.up(...SERVERS)

  await engine.run('iptables', '-I', 'INPUT', '-p', 'udp', '--dport', '53', '-j', 'DROP')
  // The other two servers lose their routes to this one, and look up its name to connect again.
  await engine.podman('rm', '--force', '--time=0', project.container('nats-1'))
  const droppedPackets = ['iptables', '--verbose', '--exact', '--numeric', '--list', 'INPUT', '1']
  await engine.shows(droppedPackets, /^ *[1-9]\d* +\d+ DROP/)

  await project.down()
}

test(
  "Compose's NATS servers stop without being killed while DNS does not answer",
  { skip: composeMissing() },
  async (t) => {
    await using engine = await prepareOrSkip(t, async () => {
      const nats = await natsImage()
      return Engine.start({ [nats.name]: nats })
    })
    await engine?.scenario(() => stopDuringLookups(engine))
  },
)
