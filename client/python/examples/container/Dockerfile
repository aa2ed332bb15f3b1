# The service "app" of compose.yaml. Its build context is client/python.
FROM python:3.14-slim
COPY pyproject.toml build_binary.py build_version.py README.md LICENSE /package/
COPY src /package/src
RUN pip install --no-cache-dir "/package[images]"
COPY examples/container/app.py /
CMD ["python", "-u", "/app.py"]
