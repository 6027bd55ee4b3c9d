// Follows the guide to growing with `tsq up`, and restores the cluster's backup on empty disks.
// interop/deploy/containers/machines runs the steps for machines.

import { dirname } from 'node:path'
import { test } from 'node:test'

import { buildNatsServer } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'
import { guides } from '../machines/site.ts'
import { APPLICATION, CHECK_OPERATED, OPERATE } from './scripts.ts'

const PRELUDE = String.raw`
up() {
  rm -f up.log
  tsq up --base-port=0 --nsqadmin=false "$@" > up.log &
  pid=$!
  until grep -qs 'tsq pub' up.log; do kill -0 $pid || { cat up.log; exit 1; }; sleep 0.1; done
  read -r _ _ tcp _ < <(grep '^ *nsqd-1  *tcp' up.log)
  export TSQ_CLI_LOOKUPD_HTTP_ADDRESS=$(sed -n 's|^ *nsqlookupd-1  *tcp.*http://||p' up.log)
}
down() { kill $pid; wait $pid; }
nats() { awk '$1 == "nats-1" && $2 == "tcp" { print "--replicate-to=nats://" $3 }' up.log; }
application() { node ${APPLICATION} $1 "\"$TSQ_CLI_LOOKUPD_HTTP_ADDRESS\""; }
`

const unprinted = (commands: string) => ({ commands: `${commands}\n`, printed: undefined })

test('the node of tsq up grows with full queues, and a backup of the cluster has everything', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  const guide = guides.readGuide('run/growing.md')
  const [, up, wait] = /^tsq (up .*)\n(.*) && tsq cluster grow/m.exec(guide)!
  const blocks = [
    unprinted(`up; application fill
      ${OPERATE.replace('tsq pub', '$& --nsqd-tcp-address=$tcp')}
      application describe > before
      down; ${up}; ${wait}`),
    ...guides.blocksIn(guide).filter(({ commands }) => commands.includes('tsq cluster grow')),
    {
      commands: 'tsq cluster grow\n',
      printed: 'nothing is left to move of 4 topics\nnothing was changed\n',
    },
    unprinted(`application describe | diff before -
      tsq backup $(nats) cluster.tsqbackup
      if tsq restore --replace $(nats) cluster.tsqbackup 2> refusal; then exit 1; fi
      grep 'Nothing was changed; to accept that, add --yes' refusal
      application describe | diff before -
      down; rm -r tsq-data; up --replicated
      tsq restore $(nats) cluster.tsqbackup
      application describe | diff before -
      application finish
      ${CHECK_OPERATED}
      down`),
  ]
  await guides.runBlocks(
    blocks,
    guides.project(t).path,
    (script) =>
      `PATH=$PATH:${dirname(natsServer)}${PRELUDE}${script.replace(/^export TSQ_CLI_CONNECTION_FILE.*/m, '')}`,
  )
})
