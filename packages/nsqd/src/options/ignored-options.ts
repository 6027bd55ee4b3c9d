import { boolean, duration, integer } from '@tsq/daemon'

const GROUP = 'Without effect'

/** Flags of NSQ's nsqd, and of earlier releases, that do nothing here. They are accepted so that existing command lines and files keep working. */
export const ignoredOptions = {
  workerId: boolean({
    flag: 'worker-id',
    default: false,
    group: GROUP,
    deprecated: 'use --node-id',
    doc: 'has no effect',
  }),
  queueScanWorkerPoolMax: integer({
    flag: 'queue-scan-worker-pool-max',
    default: 4,
    group: GROUP,
    deprecated: 'tsq does not scan queues',
    doc: 'has no effect',
  }),
  queueScanSelectionCount: integer({
    flag: 'queue-scan-selection-count',
    default: 20,
    group: GROUP,
    deprecated: 'tsq does not scan queues',
    doc: 'has no effect',
  }),
  adoptAfterMs: duration({
    flag: 'adopt-after',
    default: 0,
    min: 0,
    group: GROUP,
    deprecated: 'a replicated topic fails over to another leader, and no backlog is adopted',
    doc: 'has no effect',
  }),
  adoptStoppedAfterMs: duration({
    flag: 'adopt-stopped-after',
    default: 0,
    min: 0,
    group: GROUP,
    deprecated: 'a replicated topic fails over to another leader, and no backlog is adopted',
    doc: 'has no effect',
  }),
  // Not deprecated, because the units and manifests of release 0.9.0 set it, and would each log a warning.
  syncsByDefault: boolean({
    flag: 'sync-by-default',
    default: false,
    group: GROUP,
    doc: 'has no effect, because fsync is the default of --ack-after',
  }),
}
