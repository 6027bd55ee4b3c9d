/**
 * The version of this library, which clients send to nsqd in `user_agent`.
 *
 * @category Producer
 */
export const VERSION = '0.7.0'
