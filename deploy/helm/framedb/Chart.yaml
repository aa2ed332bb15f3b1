apiVersion: v2
name: framedb
description: An agent on each node, which keeps video frames and other large data where they are needed
type: application
version: 1.0.0
appVersion: dev
