import { versionText } from '@tsq/daemon'

/** What `--version` prints. */
export const VERSION_TEXT = versionText('feeds')
