// Without replication each node has its own schedules, and one that is set while its node is down
// then exists twice.

import { finding, type Finding, limited, listed, notChecked } from './findings/finding.ts'
import type { NodeReport } from './findings/report.ts'
import type { Api } from './http/api.ts'
import { gather } from './http/gather.ts'
import { readAs } from './responses/fields.ts'
import { SCHEDULES } from './responses/schedules.ts'

export async function duplicateSchedules(
  api: Api,
  reports: readonly NodeReport[],
): Promise<Finding[]> {
  // NSQ's nsqd has no `node` in its statistics, and no schedules.
  const own = reports.filter(({ node, replication }) => node && !replication)
  if (own.length < 2) return []
  const { responses, errors } = await gather(
    own.map(({ address }) => address),
    (address) => api.get(address, '/schedules', {}, (json) => readAs(SCHEDULES, json).schedules),
  )
  const running = responses.flatMap(({ source: node, value }) =>
    value.filter(({ paused }) => !paused).map((one) => ({ ...one, node })),
  )
  const duplicates = [...Map.groupBy(running, ({ name }) => name)].flatMap(([name, all]) => {
    if (all.length < 2) return []
    const cause = `schedule ${name} is on ${listed(all.map(({ node }) => node))}, and each publishes its own message`
    const node = all.findLast(({ configured }) => !configured)?.node
    return finding('SCHEDULE_DUPLICATED', {
      link: '/schedules',
      ...(node === undefined
        ? { cause: `${cause}. It is in their configuration files.`, advice: 'none' }
        : { cause, advice: 'delete', name, node }),
    })
  })
  const unread = errors.find(({ status }) => status !== 404)
  return [
    ...limited(duplicates),
    ...(unread ? [notChecked('whether a schedule is on several nodes', unread.message)] : []),
  ]
}
