version: v2
modules:
  - path: proto
lint:
  use: [STANDARD]
  except:
    # Released methods share messages such as ExecutionState, and their names cannot change.
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
