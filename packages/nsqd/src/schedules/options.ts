import { choice, tables } from '@tsq/daemon'

export const schedulesOption = {
  schedules: tables({
    flag: 'schedules',
    group: 'Topics',
    doc: 'messages to publish repeatedly, one [[schedules]] table each, with name, topic, body, and cron or every',
  }),
  runSchedules: choice({
    flag: 'run-schedules',
    choices: ['auto', 'yes', 'no'],
    default: 'auto',
    group: 'Topics',
    doc: 'without replication, whether this node runs the [[schedules]] tables that name no node; auto runs them on a single node, but with nsqlookupd or gossip requires each table to name its node',
  }),
}
