"""Keeps answers, so that no call is repeated.

in the bucket    part_answers, over saved_lines; selected_rows, column_sets and row_content serve `fields`
in a directory   checkpoint_dir compares it with an agent_job; version_folder, writer and merger, over segments
  whole files    file_sync, and file_checkpoints for a run
  rows, frames   part_sync with part_import and dry_run, and part_checkpoints for a run; groups, spare_answers and
                 layouts, over block_index, cancellations and blocks
of a call        calls and watched_item note what it uses; function describes its code and its constants
"""
