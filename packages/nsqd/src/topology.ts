import { ANYWHERE, type Locality } from '@tsq/broker'
import { text, textList } from '@tsq/daemon'

const GROUP = 'Topology'
const EXPERIMENT = 'topology-aware-consumption'

/** The options for zone and region, and for preferring nearby consumers. */
export const topologyOptions = {
  topologyRegion: text({
    flag: 'topology-region',
    default: '',
    group: GROUP,
    doc: 'region of this node, such as a data centre',
  }),
  topologyZone: text({
    flag: 'topology-zone',
    default: '',
    group: GROUP,
    doc: 'zone of this node within its region',
  }),
  experiments: textList({
    flag: 'enable-experiment',
    key: 'enable_experiment',
    group: GROUP,
    doc: `enable ${EXPERIMENT}: when there is no backlog, prefer consumers in the same zone, then the same region. Other names are ignored`,
  }),
}

interface Topology {
  readonly topologyRegion: string
  readonly topologyZone: string
}

/** Whether channels prefer nearby consumers. */
export function prefersNear(options: { readonly experiments: readonly string[] }): boolean {
  return options.experiments.includes(EXPERIMENT)
}

/**
 * How near a consumer is, according to its first IDENTIFY. Two empty names count as equal, but a node prefers its own zone or
 * region only if it has a name for it.
 */
export function localityOf(
  client: Topology,
  node: Topology & { readonly experiments: readonly string[] },
): Locality {
  if (!prefersNear(node)) return ANYWHERE
  const isZoneLocal = client.topologyZone === node.topologyZone
  const isRegionLocal = client.topologyRegion === node.topologyRegion
  const kind = isZoneLocal ? 'zone' : isRegionLocal ? 'region' : 'global'
  if (isZoneLocal && node.topologyZone !== '') return { kind, rank: 2 }
  const isNear = (isZoneLocal || isRegionLocal) && node.topologyRegion !== ''
  return { kind, rank: isNear ? 1 : 0 }
}
