// The flags and arguments that several verbs of `tsq cluster` have.

import { size, text } from '@tsq/daemon'
import { argument } from '@tsq/daemon/command'
import { VERSION } from '@tsq/protocol'

import { ClusterFolder } from './folder.ts'
import { parseHost, type Plan } from './plan.ts'

const MIN_DISK_BYTES = 1e9

export const dir = text({
  flag: 'dir',
  default: 'tsq-cluster',
  doc: "the cluster's folder, which holds its keys",
  check: (value) => (value === '' ? 'must not be empty' : undefined),
})
export const host = argument(
  'a host name or IP address, without a port, that clients and the other machines can reach',
  parseHost,
)

export const diskBytes = size({
  flag: 'disk',
  default: 0,
  doc: 'free space in /var/lib that tsq may use on each machine; required for a new cluster',
  check: (bytes) =>
    bytes === 0 || bytes >= MIN_DISK_BYTES ? undefined : 'must be at least 1GB, with its unit',
})

export const tarball = text({
  flag: 'package',
  default: '',
  doc: 'archive or npm tarball of tsq for the machines; by default the tsq that runs this command, in the form in which it was installed',
})

/** @param warn for a verb that generates the configuration anew. */
export function open(
  given: string,
  warn?: (text: string) => void,
): { folder: ClusterFolder; plan: Plan } {
  const folder = new ClusterFolder(given)
  const plan = folder.readPlan()
  if (plan === undefined)
    throw new Error(`no cluster in ${folder.path}; give --dir, or run "tsq cluster init"`)
  const { version = VERSION } = plan
  if (version !== VERSION)
    warn?.(
      `the machines keep the package written by tsq ${version}, but get the configuration of ${VERSION}`,
    )
  return { folder, plan }
}
