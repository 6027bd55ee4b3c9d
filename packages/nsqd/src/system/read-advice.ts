import { UnreadableFile } from '@tsq/broker'
import { isDeviceFailure } from '@tsq/protocol/system-errors'

/** The message of an error that has prevented a start. For an unreadable file, it adds what to do. */
export function explainFailedStart(error: Error): string {
  if (!(error instanceof UnreadableFile)) return error.message
  if (error.code === 'EACCES' || error.code === 'EPERM')
    return `${error.message}. Correct its owner and mode, and start again`
  if (!isDeviceFailure(error)) return error.message
  const removal = error.file.endsWith('.log') ? ', or remove it to give up its messages' : ''
  return `${error.message}. Check the volume and the kernel log. If the device has a bad sector, replace the file with a copy of what is readable ("Read errors" in the troubleshooting guide)${removal}`
}
