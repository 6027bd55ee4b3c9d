// Our utilities compared with NSQ's, on NSQ's nsqd.
import { compareTools } from './comparison.ts'

compareTools('reference')
