# How `proto/check` looks at the files here.
version: v2
modules:
  - path: .
    # Not ours.
    excludes: [otlp]
lint:
  use: [STANDARD]
  except:
    # Some calls are answered with what others tell as well, and streams carry messages of their own.
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
  ignore_only:
    IMPORT_NO_PUBLIC: [loop/p2p/v1/admin.proto, loop/p2p/v1/log.proto]
breaking:
  # Names of fields may change. Bytes may not, and no call may disappear.
  use: [WIRE, PACKAGE_SERVICE_NO_DELETE, RPC_NO_DELETE]
