# A patch that lends this machine's ffmpeg to the agents, because the image with ffmpeg needs Docker to build.
spec:
  template:
    spec:
      containers:
      - name: agent
        env:
        - {name: FRAMEDB_FFMPEG, value: /machine/bin/ffmpeg}
        volumeMounts:
        - {name: usr, subPath: bin, mountPath: /machine/bin, readOnly: true}
        - {name: usr, subPath: lib, mountPath: /usr/lib, readOnly: true}
        - {name: usr, subPath: lib, mountPath: /lib, readOnly: true}
        - {name: usr, subPath: lib64, mountPath: /lib64, readOnly: true}
        - {name: alternatives, mountPath: /etc/alternatives, readOnly: true}
      volumes:
      - {name: usr, hostPath: {path: /usr, type: Directory}}
      - {name: alternatives, hostPath: {path: /etc/alternatives, type: Directory}}
