name: Something is wrong
description: It lost a message, answered wrongly, crashed, or is not like NSQ
labels: [bug]
body:
  - type: textarea
    id: sent
    attributes:
      label: What was sent
      description: The commands, the request, or the program and its NSQ client with its version. The shorter the better.
    validations:
      required: true
  - type: textarea
    id: came-back
    attributes:
      label: What came back
      description: The answer, and what the log says around that time. Leave out secrets and messages of yours.
    validations:
      required: true
  - type: textarea
    id: nsqd
    attributes:
      label: What nsqd 1.3.0 does
      description: If you know, or what you expected. docs/differences.md lists the differences that are meant.
  - type: input
    id: version
    attributes:
      label: Version
      description: What `nsqd --version` prints, and the operating system.
      placeholder: nsqd v1.3.0 (built w/node26.15.1) (tsq 0.9.0), Debian 12
    validations:
      required: true
