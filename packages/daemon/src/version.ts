import { VERSION } from '@tsq/protocol'

/** The NSQ release that tsq is compatible with. This version is reported to clients, peers and scripts. */
export const NSQ_VERSION = '1.3.0'
/** Has the form that NSQ's daemons use, because scripts look for it. */
export const BUILT_WITH = `(built w/node${process.versions.node})`

/** What a daemon prints for `--version`, and at the start of its log. */
export function versionText(program: string): string {
  return `${program} v${NSQ_VERSION} ${BUILT_WITH} (tsq ${VERSION})`
}
